// Times, and sections that change in place. With logs.js and stream.js, this is one module.
const byId = (id) => document.getElementById(id);
const all = (selector, root = document) => [...root.querySelectorAll(selector)];

function setText(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

// Returns a function for the milliseconds since now. The viewer's clock may be wrong, so only its pace counts. It is
// asked as well because the steady clock can stand still while a computer sleeps.
function stopwatch() {
  const steady = performance.now(), wall = Date.now();
  return () => Math.max(performance.now() - steady, Date.now() - wall);
}

// The server's time and that of its last look, as it last sent them.
let clock = JSON.parse(document.body.dataset.clock), sinceClock = stopwatch();
const serverNow = () => clock.now + sinceClock();

function age(at) {
  const seconds = (serverNow() - at) / 1000, span = Math.abs(seconds);
  if (span < 30) return "just now";
  const [unit, name] = span < 60 ? [1, "s"] : span < 7200 ? [60, "min"] : span < 172800 ? [3600, "h"] : [86400, "days"];
  const words = `${Math.floor(span / unit)} ${name}`;
  return seconds < 0 ? `in ${words}` : `${words} ago`;
}

const format = (options) => new Intl.DateTimeFormat(undefined, options).format;
const inMinutes = format({ timeStyle: "short" }), inSeconds = format({ timeStyle: "medium" });
const withDay = format({ dateStyle: "medium", timeStyle: "short" });
const isToday = (at) => new Date(at).toDateString() === new Date(serverNow()).toDateString();

function showTimes(root) {
  for (const time of all("time[datetime]", root)) {
    const at = Date.parse(time.dateTime);
    time.title ||= withDay(at);
    setText(time, time.classList.contains("age") ? age(at) : (isToday(at) ? inMinutes : withDay)(at));
  }
}

const kind = (node) => `${node.nodeName} ${node.dataset?.key ?? ""}`;

// Gives `shown` the children of `wanted`. A node that stays is neither replaced nor moved, so it keeps its focus, its
// selection and its scroll position.
function morph(shown, wanted) {
  const unused = new Map();
  for (const node of shown.childNodes) {
    if (!unused.get(kind(node))?.push(node)) unused.set(kind(node), [node]);
  }
  const pairs = [...wanted.childNodes].map((node) => [unused.get(kind(node))?.shift(), node]);
  for (const node of [...unused.values()].flat()) node.remove();
  let next = shown.firstChild;
  for (const [old, node] of pairs) {
    if (!old) {
      shown.insertBefore(node, next);
    } else {
      if (old === next) next = next.nextSibling;
      else shown.insertBefore(old, next);
      if (!old.isEqualNode(node)) update(old, node);
    }
  }
}

function update(old, node) {
  if (old.nodeType !== Node.ELEMENT_NODE) {
    old.nodeValue = node.nodeValue;
    return;
  }
  // Whether details are open is the viewer's choice.
  for (const name of new Set([...old.getAttributeNames(), ...node.getAttributeNames()])) {
    if (name === "open" || old.getAttribute(name) === node.getAttribute(name)) continue;
    if (node.hasAttribute(name)) old.setAttribute(name, node.getAttribute(name));
    else old.removeAttribute(name);
  }
  morph(old, node);
}

// Line breaks between elements would be matched with each other, and push the elements between them around.
function withoutBreaks(root) {
  const texts = document.createTreeWalker(root, NodeFilter.SHOW_TEXT), breaks = [];
  while (texts.nextNode()) if (/^\n+$/.test(texts.currentNode.data)) breaks.push(texts.currentNode);
  for (const text of breaks) text.remove();
  return root;
}

function showSection({ id, html }) {
  const template = document.createElement("template");
  template.innerHTML = html;
  showTimes(template.content);
  morph(byId(id), withoutBreaks(template.content));
}

function reveal(element) {
  for (let at = element; at; at = at.parentElement) if (at.tagName === "DETAILS") at.open = true;
}

document.addEventListener("click", (event) => {
  const link = event.target.closest("a[href^='#']");
  if (link) reveal(byId(link.hash.slice(1)));
});
if (matchMedia("(max-width: 700px)").matches) for (const part of all(".part.long")) part.open = false;
document.body.classList.add("live");
