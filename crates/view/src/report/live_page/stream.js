// The one stream of this tab, and what the page says if no news come.
const STALE = 30000;
// Without viewers the looks are a minute apart, and so are the questions of a hidden tab. A page that has just been
// shown gives the next look some time.
const UNWATCHED = 150000, GRACE = 10000;
// The server sends something every ten seconds.
const SILENCE = 35000;

let source = null, retry = null, pause = 0, hasWorked = false, isBroken = false;
let sinceShown = stopwatch(), sinceNews = stopwatch();

function disconnect() {
  clearTimeout(retry);
  source?.close();
  source = null;
}

function connect() {
  disconnect();
  // Browsers open only six connections to a server, so a hidden tab keeps none.
  if (document.hidden) return;
  beginLog();
  sinceNews = stopwatch();
  source = new EventSource(`?${new URLSearchParams({ events: "", logs: log.service })}`);
  const on = (name, handle) => source.addEventListener(name, (event) => {
    sinceNews = stopwatch();
    handle(JSON.parse(event.data));
  });
  on("page", showUpdate);
  on("lines", addLines);
  on("ended", endLog);
  source.onerror = recover;
}

// A stream does not tell why it has failed. If a login has ended, here or at a proxy, only a new load can ask for it.
async function recover() {
  disconnect();
  isBroken = true;
  tick();
  const answer = await fetch("?ping", { redirect: "manual", signal: AbortSignal.timeout(10000) }).catch(() => null);
  if (hasWorked && (answer?.type === "opaqueredirect" || [200, 401, 403].includes(answer?.status))) return location.reload();
  if (source) return;
  pause = Math.min(pause + 1000, 10000);
  clearTimeout(retry);
  retry = setTimeout(connect, pause);
}

function showUpdate(update) {
  if (update.clock.version !== clock.version) return location.reload();
  [clock, sinceClock, hasWorked, isBroken, pause] = [update.clock, stopwatch(), true, false, 0];
  update.sections.forEach(showSection);
  document.body.classList.toggle("waiting", clock.look === null);
  tick();
}

// The title and the icon show the state, also in a pinned tab.
function showInTab(isStale) {
  const hexagon = document.querySelector("#verdict path");
  if (!hexagon) return;
  const title = `${isStale ? "No news" : document.querySelector("h1").textContent} · ${byId("cluster").textContent}`;
  if (document.title !== title) document.title = title;
  const colour = isStale ? "gray" : getComputedStyle(hexagon).stroke;
  const drawing = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="-32 -32 64 64"><path d="${hexagon.getAttribute("d")}" fill="${colour}"/></svg>`;
  const icon = document.querySelector("link[rel=icon]"), href = `data:image/svg+xml,${encodeURIComponent(drawing)}`;
  if (icon.href !== href) icon.href = href;
}

function tick() {
  const hasLook = clock.look !== null, old = hasLook ? serverNow() - clock.look : 0;
  const isStale = old > (document.hidden || sinceShown() < GRACE ? UNWATCHED : STALE);
  const look = hasLook ? (isToday(clock.look) ? inSeconds : withDay)(clock.look) : "";
  const cause = isBroken ? "skep does not answer." : "skep has not finished another check.";
  document.body.classList.toggle("old", old > STALE);
  document.body.classList.toggle("stale", isStale);
  document.body.classList.toggle("broken", isBroken);
  setText(byId("stale"), isStale ? `Last seen ${look}. ${cause}` : "");
  setText(byId("look"), [hasLook && `last check ${look}`, isBroken && "connecting again…"].filter(Boolean).join(" · "));
  showTimes(document);
  showInTab(isStale);
}

// A hidden tab has no stream. It asks once a minute instead, so that its title stays true.
async function glance() {
  const answer = await fetch("?update", { redirect: "manual", signal: AbortSignal.timeout(10000) }).catch(() => null);
  const update = answer?.status === 200 && await answer.json().catch(() => null);
  if (update && document.hidden) showUpdate(update);
}

document.addEventListener("visibilitychange", () => {
  sinceShown = stopwatch();
  connect();
});
setInterval(() => {
  if (source && sinceNews() > SILENCE) recover();
  else if (!document.hidden) tick();
}, 1000);
setInterval(() => document.hidden && glance().then(tick), 60000);
withoutBreaks(document.body);
tick();
connect();
