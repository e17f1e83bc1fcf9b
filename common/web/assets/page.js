// Reloads live pages every few seconds and follows the tail of a file. Only the DOM nodes that
// changed are replaced, which preserves the scroll position, selection and focus. If the master
// does not respond, the page shows a notice and keeps retrying.
'use strict';

const pageInterval = 3000;
const textInterval = 1000;
const requestTimeout = 10000;
const maxText = 1 << 20;  // characters of a followed file to keep in the page

const stale = document.getElementById('stale');

async function load(url, isUsable = (answer) => answer.ok) {
  const answer = await fetch(url, { signal: AbortSignal.timeout(requestTimeout) });
  const page = new DOMParser().parseFromString(await answer.text(), 'text/html');
  if (!isUsable(answer)) throw new Error(page.querySelector('.none')?.textContent || answer.statusText);
  return page;
}

function showError(error) {
  const why = error instanceof TypeError || error.name === 'TimeoutError' ? '' : `: ${error.message}`;
  stale.textContent ||= `No response since ${new Date().toLocaleTimeString()}, retrying${why}`;
}

// Patches the node `old` in place to match `fresh`.
function update(old, fresh) {
  if (old.isEqualNode(fresh)) return;
  if (old.nodeName !== fresh.nodeName) return old.replaceWith(fresh);
  if (old.nodeType === Node.TEXT_NODE) {
    old.data = fresh.data;
    return;
  }
  for (const { name } of [...old.attributes]) if (!fresh.hasAttribute(name)) old.removeAttribute(name);
  for (const { name, value } of fresh.attributes) old.setAttribute(name, value);
  const children = [...fresh.childNodes];
  while (old.childNodes.length > children.length) old.lastChild.remove();
  children.forEach((child, i) => {
    if (i < old.childNodes.length) update(old.childNodes[i], child);
    else old.append(child);
  });
}

async function refresh() {
  const page = await load(location.href);
  // An error page has given way to the real page, whose scripts have not run.
  if (!('changes' in page.body.dataset)) return location.reload();
  update(document.querySelector('main'), page.querySelector('main'));
  document.title = page.title;
}

// Appends the file's new data. Scrolls to the end unless the user has scrolled up.
async function follow(section) {
  const { more, end, inode, cursor } = section.dataset;
  const page = await load(`${more}${end}&inode=${inode ?? 0}&cursor=${encodeURIComponent(cursor ?? '')}`);
  const fresh = page.getElementById('text');
  const pre = section.querySelector('pre');
  const text = fresh.querySelector('pre')?.textContent;
  if (text === undefined) return;
  const atEnd = pre.scrollHeight - pre.scrollTop - pre.clientHeight < 30;
  const isReplaced = fresh.dataset.inode !== inode;
  const left = Number(fresh.dataset.skipped ?? fresh.dataset.begin - (isReplaced ? 0 : end));
  Object.assign(section.dataset, fresh.dataset);
  if (isReplaced && !cursor) pre.append('\n… the file was replaced, and its last lines may not be shown …\n\n');
  if (fresh.dataset.note) pre.append(`\n… ${fresh.dataset.note} …\n\n`);
  if (left > 0) pre.append(`\n… ${left.toLocaleString()} bytes are not shown …\n\n`);
  if (!text && !isReplaced) return;
  pre.append(...fresh.querySelector('pre').childNodes);
  for (let excess = pre.textContent.length - maxText; excess > 0 && pre.childNodes.length > 1;)
    excess -= pre.removeChild(pre.firstChild).textContent.length;
  section.querySelector('small').replaceWith(fresh.querySelector('small'));
  if (atEnd) pre.scrollTop = pre.scrollHeight;
}

// Runs `work` periodically while the tab is visible and `wanted` returns true.
function repeat(work, interval, wanted, firstDelay = interval) {
  const turn = async () => {
    if (!document.hidden && wanted()) {
      try {
        await work();
        stale.textContent = '';
      } catch (error) {
        showError(error);
      }
    }
    setTimeout(turn, interval);
  };
  setTimeout(turn, firstDelay);
}

if ('changes' in document.body.dataset)
  repeat(refresh, pageInterval, () => getSelection().isCollapsed);  // no text is selected

function startFollowing(section) {
  const pre = section.querySelector('pre');
  if (!pre) return;
  pre.scrollTop = pre.scrollHeight;
  const label = section.querySelector('label');
  label.hidden = false;
  repeat(() => follow(section), textInterval, () => label.firstChild.checked);
}

// Replaces the placeholder with the file's tail, or with the reason why it may not be shown.
async function loadTail(placeholder) {
  const page = await load(placeholder.dataset.load, (answer) => answer.status < 500);
  const section = page.getElementById('text');
  placeholder.replaceWith(section);
  startFollowing(section);
}

const tail = document.getElementById('text');
if (tail?.dataset.load) repeat(() => loadTail(tail), textInterval, () => tail.isConnected, 0);
else if (tail) startFollowing(tail);

document.addEventListener('keydown', (event) => {
  const search = document.querySelector('input[type=search]');
  if (event.key !== '/' || event.ctrlKey || event.metaKey || event.target.matches('input')) return;
  event.preventDefault();
  search.select();
});
