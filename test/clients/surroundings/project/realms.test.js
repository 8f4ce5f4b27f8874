// Jest runs a test in another realm than Node.js's own modules, reloads modules, and fakes the timers.
const { statSync } = require('node:fs');
const { Coracle, gt, lte } = require('coracle');

describe.each(['sockets', 'fetch'])('with %s', (transport) => {
  const db = new Coracle(process.env.NODES.split(','), { transport });
  const items = db.collection(transport);
  afterEach(() => jest.useRealTimers());

  test('objects and dates of the other realm', async () => {
    const { mtime } = statSync(__filename);
    await items.put('a', { mtime, size: structuredClone({ width: 3 }) });
    expect(await items.get('a')).toEqual({ id: 'a', mtime: mtime.toISOString(), size: { width: 3 } });
    const filter = { 'size.width': gt(2), mtime: lte(mtime) };
    expect(await items.count(Object.assign(structuredClone({}), filter))).toBe(1);
  });

  test('increment() and gt() of a reloaded client', async () => {
    jest.resetModules();
    await items.put('b', { n: 41 });
    expect((await items.patch('b', { n: require('coracle').increment(1) })).n).toBe(42);
    expect(await items.count({ n: require('coracle').gt(41) })).toBe(1);
  });

  test('calls during and after fake timers', async () => {
    // The fetch of Node.js belongs to the other realm, and keeps its real timers.
    jest.useFakeTimers();
    await items.put('c', { n: 1 });
    await db.transaction(async (tx) => tx.put(items, 'c', { n: (await tx.get(items, 'c')).n + 1 }));
    jest.useRealTimers();
    expect((await items.get('c')).n).toBe(2);
  });
});
