// Builds elements, in which the service's text stays text, and sends requests.
export const byId = (id) => document.getElementById(id);
export const number = (value) => value.toLocaleString('en');

export function element(name, text, className = '') {
  const node = document.createElement(name);
  node.textContent = text;
  node.className = className;
  return node;
}

export function row(tag, className, title, last, detail) {
  const node = document.createElement('li');
  node.append(element('span', tag, `tag ${className}`), element('span', title), last);
  if (detail) node.append(element('small', detail));
  return node;
}

export const timeElement = (ms) => element('time', new Date(ms).toLocaleTimeString('en-GB'));

export function fill(id, rows, empty) {
  byId(id).replaceChildren(...(rows.length > 0 ? rows : [element('li', empty, 'meta')]));
}

export async function request(path, method = 'GET', body) {
  const json = { headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) };
  const response = await fetch(path, { method, ...(body instanceof FormData ? { body } : body && json) });
  if (response.ok) return response.status === 204 ? undefined : response.json();
  const { message } = await response.json().catch(() => ({}));
  throw new Error([message ?? `${path} failed with status ${response.status}`].flat().join('; '), {
    cause: response.status,
  });
}

/** `fetch` rejects with a TypeError if the connection is lost. */
export const isConnectionError = (error) => error instanceof TypeError;

/** Hides the errors that only said that the service could not be reached. */
export function hideConnectionErrors() {
  for (const alert of document.querySelectorAll('[data-disconnected]')) alert.hidden = true;
}

/** Runs an action when the button is clicked, once for a double click, and shows its error if it fails. */
export function onClick(button, run, alert = byId('error')) {
  button.addEventListener('click', async ({ detail: clickCount }) => {
    if (clickCount > 1) return;
    button.disabled = true;
    alert.hidden = true;
    const error = await run().then(
      () => undefined,
      (reason) => reason,
    );
    alert.textContent = `Request failed: ${error?.message}`;
    alert.hidden = error === undefined;
    alert.toggleAttribute('data-disconnected', isConnectionError(error));
    alert.scrollIntoView({ block: 'nearest' });
    button.disabled = false;
  });
}
