// Sends a large body, and reports how much of it has left. fetch() cannot do that.

/** @param {XMLHttpRequest} request */
function headersOf(request) {
  const lines = request.getAllResponseHeaders().matchAll(/([^:\r\n]+): ([^\r\n]*)/g);
  return new Headers(Array.from(lines, ([, name, value]) => /** @type {[string, string]} */ ([name, value])));
}

/** Returns a function that takes the place of fetch(). A response that breaks off keeps the text that has arrived.
 * @param {(share: number) => void} onProgress @returns {NonNullable<Asking['send']>} */
export const uploadWith = (onProgress) => (url, { method = 'POST', headers, body, signal }) =>
  new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const request = new XMLHttpRequest();
    /** @type {{text: string, status: number, headers: Headers} | undefined} */
    let received;
    request.upload.onprogress = ({ loaded, total }) => onProgress(loaded / (total || 1));
    request.onreadystatechange = () => {
      const { status, responseText: text } = request;
      if (status > 0) received = { text, status, headers: received?.headers ?? headersOf(request) };
    };
    request.onloadend = () => {
      if (received) resolve(new Response(received.text || null, received));
      else reject(new Error('The upload got no response.'));
    };
    signal?.addEventListener('abort', () => request.abort());

    request.open(method, url);
    for (const [name, value] of new Headers(headers)) request.setRequestHeader(name, value);
    request.send(/** @type {Blob} */ (body));
  });
