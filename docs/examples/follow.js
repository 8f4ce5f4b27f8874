// Keeps a web page's copy of the collection `items` current, without the client (docs/changes.md). It expects a proxy
// that serves the API at the page's origin, and your own function show(items).

const items = new Map();
const pause = (ms) => new Promise((done) => setTimeout(done, ms));

async function follow() {
  for (let position = 0; ; ) {
    if (document.hidden) await new Promise((done) => addEventListener('visibilitychange', done, { once: true }));
    const headers = sessionStorage.token ? { Authorization: `Bearer ${sessionStorage.token}` } : {};
    try {
      const signal = AbortSignal.timeout(8000); // an answer comes within five seconds, unless the node hangs
      const answer = await fetch(`/v1/changes?since=${position}&collection=items`, { headers, signal });
      const news = await answer.json();
      if (!answer.ok) throw new Error(news.detail);
      for (const change of news.changes) {
        if (change.reset || change.dropped) items.clear();
        else if (change.document) items.set(change.id, change.document);
        else items.delete(change.id); // deleted, or left
      }
      position = news.position;
      show(items);
    } catch (error) {
      console.warn(error); // the node or the proxy is gone, or the token is not valid
      await pause(1000);
    }
  }
}
follow();
