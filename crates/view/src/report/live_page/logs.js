// The log of one service. Lines become text nodes, never HTML.
const MOST_LINES = 2000;
const lines = byId("lines"), search = byId("search"), follow = byId("follow");
const log = {
  service: "",
  // Lines that wait while the viewer has scrolled up.
  waiting: [],
  // The scroll position at which the newest line was last shown.
  end: 0,
  // A new stream begins with the last lines again. These are the keys of those that were there before it.
  known: new Set(),
  mayHaveGap: false,
  // Why no more lines come.
  ended: "",
};

function element(name, className, text) {
  return Object.assign(document.createElement(name), { className, textContent: text });
}

function row(line) {
  const at = Date.parse(line.at), task = `${line.task} on ${line.node}`;
  const time = (isToday(at) ? inSeconds : withDay)(at);
  const row = element("div", line.is_error ? "stderr" : "", "");
  row.append(element("time", "", time), element("span", "task", task), element("span", "text", line.text));
  row.firstChild.title = line.at;
  row.children[1].title = line.is_error ? `${task}, standard error` : task;
  return Object.assign(row, { key: `${line.at} ${line.task} ${line.text}`, words: `${task} ${line.text}`.toLowerCase() });
}

function filter(rows) {
  const sought = search.value.toLowerCase().split(/\s+/).filter(Boolean);
  for (const row of rows) row.hidden = !sought.every((word) => row.words?.includes(word));
}

function isPaused() {
  const below = lines.scrollHeight - lines.scrollTop - lines.clientHeight;
  return lines.scrollTop < log.end - 4 && below > 4;
}

function showLogState() {
  const total = lines.children.length, found = all("#lines > :not([hidden])").length, paused = isPaused();
  const amount = `${search.value ? `${found} of ` : ""}${total} ${total === 1 ? "line" : "lines"}`;
  const state = log.ended || (paused ? `paused, ${log.waiting.length} new` : "following");
  setText(byId("log-state"), log.service ? `${amount} · ${state}` : "");
  follow.hidden = !paused && !log.ended;
}

function showNewest() {
  filter(log.waiting);
  lines.append(...log.waiting.splice(0));
  while (lines.children.length > MOST_LINES) lines.firstChild.remove();
  lines.scrollTop = lines.scrollHeight;
  log.end = lines.scrollTop;
  showLogState();
}

function addLines(batch) {
  const rows = batch.map(row);
  if (log.mayHaveGap && !log.known.has(rows[0].key)) log.waiting.push(element("div", "gap", "lines may be missing here"));
  log.mayHaveGap = false;
  log.waiting = [...log.waiting, ...rows.filter((row) => !log.known.has(row.key))].slice(-MOST_LINES);
  if (isPaused()) showLogState();
  else showNewest();
}

function beginLog() {
  log.known = new Set([...lines.children, ...log.waiting].map((row) => row.key));
  log.mayHaveGap = log.known.size > 0;
  log.ended = "";
  showLogState();
}

function endLog(why) {
  log.ended = why;
  showLogState();
}

function chooseLog(service) {
  Object.assign(log, { service, waiting: [], end: 0 });
  byId("service").value = service;
  lines.replaceChildren();
  lines.hidden = !service;
  connect();
}

byId("service").addEventListener("change", (event) => chooseLog(event.target.value));
byId("logs").addEventListener("toggle", showNewest);
new ResizeObserver(() => isPaused() || showNewest()).observe(lines);
lines.addEventListener("scroll", () => (isPaused() || !log.waiting.length ? showLogState() : showNewest()));
search.addEventListener("input", () => {
  filter(lines.children);
  showNewest();
});
follow.addEventListener("click", () => {
  lines.focus();
  showNewest();
  if (log.ended) connect();
});
document.addEventListener("click", (event) => {
  const button = event.target.closest("[data-logs]");
  if (!button) return;
  chooseLog(button.dataset.logs);
  reveal(lines);
  lines.focus({ preventScroll: true });
  byId("logs").scrollIntoView();
});
