// Runs the search of the search page and adds its results as they arrive; grep_stream.h describes
// the events. File names and lines are untrusted, so they only ever become text nodes.
'use strict';

function element(name, ...children) {
  const made = document.createElement(name);
  made.append(...children);
  return made;
}

function link(href, text) {
  return Object.assign(element('a', element('bdi', text)), { href });
}

// Lets a path wrap after its slashes, so that the host stays visible and no name is broken.
function pathNodes(path) {
  return path.split(/(?<=\/)/).map((part) => element('span', part));
}

function warningItem({ text, details }) {
  if (!details) return element('li', text);
  const list = element('ul');
  for (const detail of details) list.append(element('li', detail));
  return element('li', element('details', element('summary', text), list));
}

const keys = new WeakMap();  // of the shown lines

function isNewer(a, b) {
  const differing = a.findIndex((number, i) => number !== b[i]);
  return a[differing] > b[differing];
}

// Entries are fetched one at a time, so that they leave connections for the search.
let entriesFetched = Promise.resolve();

async function addEntry(line, url) {
  if (!line.isConnected) return;
  const entry = await fetch(url).then((response) => response.json()).catch((error) => ({ error: error.message }));
  const { before = [], after = [`The entry could not be read: ${entry.error}`], id } = entry;
  // The matches of one entry share a row. A later one may have found more lines in a live search.
  for (const other of line.parentNode?.children ?? []) if (id && other.dataset.entry === id) other.hidden = true;
  if (id) line.dataset.entry = id;
  line.lastChild.prepend(before.map((text) => `${text}\n`).join(''));
  line.lastChild.append(after.map((text) => `\n${text}`).join(''));
}

function addMatch(results, match) {
  const runs = match.runs ?? match.parts.map((text, i) => ({ text, classes: '', match: i % 2 }));
  const parts = runs.map((run) => Object.assign(element(run.match ? 'mark' : 'span', run.text), { className: run.classes }));
  const time = link(match.link, match.time ?? 'time unknown');
  time.title = `Show the lines around ${match.label}`;
  const file = Object.assign(link(match.log_link, match.log), { className: 'file', title: match.path });
  file.firstChild.replaceChildren(...pathNodes(match.log));
  const line = element('li', time, file, element('code', ...parts));
  keys.set(line, match.key);
  const older = [...results.children].find((shown) => isNewer(match.key, keys.get(shown)));
  results.insertBefore(line, older ?? null);
  if (results.children.length > results.dataset.lines) results.lastChild.remove();
  if (match.entry_link) entriesFetched = entriesFetched.then(() => addEntry(line, match.entry_link));
}

// Keeps the elements that exist, so that a live search does not take the focus or a click away.
function resize(parent, count, make) {
  while (parent.children.length > count) parent.lastChild.remove();
  while (parent.children.length < count) parent.append(make());
  return parent.children;
}

function showHistogram({ bars, note }) {
  const figure = document.getElementById('histogram');
  const most = Math.max(1, ...bars.map((bar) => bar.count));
  const shown = resize(figure.firstChild, bars.length, () => element('a', element('span')));
  bars.forEach((bar, i) => {
    if (bar.count) shown[i].href = bar.link;
    else shown[i].removeAttribute('href');
    shown[i].title = `${bar.label} to ${bar.end_label}: ${bar.count.toLocaleString()}`;
    shown[i].firstChild.style.height = bar.count ? `max(2px, ${(100 * bar.count) / most}%)` : '0';
  });
  const labels = bars.length ? [bars[0].label, `highest bar: ${most.toLocaleString()}`, bars.at(-1).end_label] : [];
  figure.lastChild.replaceChildren(...labels.map((text) => element('span', text)), element('p', note));
  figure.firstChild.hidden = !bars.length;
  figure.hidden = false;
}

function showCounts(list, counts) {
  const shown = resize(list, counts.length, () => element('li', link('', ''), element('b')));
  counts.forEach((one, i) => {
    shown[i].firstChild.href = one.link;
    const label = shown[i].querySelector('bdi');
    if (label.textContent !== one.label) label.replaceChildren(...pathNodes(one.label));
    shown[i].lastChild.textContent = one.count.toLocaleString();
  });
}

function showSummary(summary) {
  showHistogram(summary);
  document.querySelector('#counts h2').textContent = summary.files_label;
  showCounts(document.querySelector('#counts ul'), summary.files);
  const directories = document.getElementById('directories');
  showCounts(directories.firstChild, summary.directories);
  directories.lastChild.textContent = summary.more_directories ? `and ${summary.more_directories.toLocaleString()} more` : '';
  directories.hidden = !summary.directories.length;
  const pages = [[summary.newest, 'newest lines'], [summary.older, 'older lines']].filter(([href]) => href);
  document.getElementById('pages').replaceChildren(...pages.map((page) => link(...page)));
  document.getElementById('found').hidden = false;
}

// Shows matches and summaries, or holds them back while the view is paused. The search goes on, so
// that the status line still counts matches and shows an outage.
class View {
  #results;
  #held = null;  // the newest page of matches and the last summary, while paused

  constructor(results) { this.#results = results; }

  get isPaused() { return this.#held !== null; }

  addMatch(match) {
    if (!this.isPaused) {
      addMatch(this.#results, match);
      return;
    }
    const { matches } = this.#held;
    matches.push(match);
    matches.sort((a, b) => (isNewer(a.key, b.key) ? -1 : 1)).splice(this.#results.dataset.lines);
  }

  showSummary(summary) {
    if (this.isPaused) this.#held.summary = summary;
    else showSummary(summary);
  }

  togglePause() {
    const held = this.#held;
    this.#held = held ? null : { matches: [] };
    held?.matches.forEach((match) => this.addMatch(match));
    if (held?.summary) showSummary(held.summary);
  }
}

async function* readEvents(url, signal) {
  const response = await fetch(url, { signal });
  if (!response.ok) {
    yield { type: 'end', text: await response.text(), failed: true };
    return;
  }
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let incomplete = '';
  for (let read = await reader.read(); !read.done; read = await reader.read()) {
    const lines = (incomplete + read.value).split('\n');
    incomplete = lines.pop();
    yield* lines.map((line) => JSON.parse(line));
  }
}

async function runSearch(results) {
  const status = document.querySelector('#progress output');
  const stop = document.querySelector('#progress button');
  // Closing the connection stops the search. A page that the browser keeps for its Back button
  // would leave the connection open.
  const controller = new AbortController();
  stop.addEventListener('click', () => controller.abort());
  addEventListener('pagehide', () => controller.abort());
  // The results arrive after the browser has tried to restore the position.
  let position = history.state?.scrollY;
  results.addEventListener('click', () => history.replaceState({ scrollY }, ''));
  const restorePosition = () => entriesFetched.then(() => {
    if (position === undefined || document.documentElement.scrollHeight < position + innerHeight - 1) return;
    scrollTo(0, position);
    position = undefined;
  });
  const view = new View(results);
  const pause = document.getElementById('pause');
  let end;
  pause?.addEventListener('click', () => {
    view.togglePause();
    pause.textContent = view.isPaused ? 'Resume' : 'Pause';
    if (end) pause.remove();
  });
  try {
    for await (const event of readEvents(results.dataset.url, controller.signal)) {
      if (event.type === 'match') view.addMatch(event);
      if (event.type === 'summary') view.showSummary(event);
      if (event.type === 'summary') restorePosition();
      if (event.type === 'warning') document.getElementById('warnings').append(warningItem(event));
      if (event.type === 'progress') {
        const text = view.isPaused ? `Paused. ${event.text}` : event.text;
        if (status.textContent !== text) status.textContent = text;
        status.classList.toggle('error', Boolean(event.outage));
      }
      if (event.type === 'end') end = event;
    }
  } catch (error) {
    if (controller.signal.aborted) end ??= { text: 'Stopped. The result is incomplete.' };
  }
  end ??= { text: 'The connection to appendfs console was lost. The result is incomplete.', failed: true };
  status.textContent = end.text;
  status.classList.toggle('error', Boolean(end.failed));
  stop.remove();
  if (!view.isPaused) pause?.remove();
}

// A page that the browser has kept still has what was typed for the next search.
addEventListener('pageshow', (event) => event.persisted && document.querySelector('form.grep')?.reset());

const results = document.getElementById('results');
if (results) runSearch(results);

const marked = document.querySelector('#context mark');
if (marked) marked.parentNode.scrollTop = marked.offsetTop - marked.parentNode.clientHeight / 3;
