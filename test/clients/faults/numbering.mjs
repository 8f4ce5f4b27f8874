// For test_serial_faults.py: stores the documents of each input line in the way that it names, and prints their ids.

import { createInterface } from 'node:readline';
import { Coracle } from '../../../sdk/js/coracle.js';

const db = new Coracle(process.argv.slice(2));
const items = db.collection('items');
const idsOf = async (writes) => (await Promise.all(writes)).map(({ id }) => id);
const WAYS = {
  add: (documents) => idsOf(documents.map((each) => items.add(each))),
  import: (documents) => items.addAll(documents),
  insert: (documents) => db.transaction((tx) => idsOf(documents.map((each) => tx.insert(items, each)))),
};
for await (const line of createInterface({ input: process.stdin })) {
  const [way, documents] = JSON.parse(line);
  console.log(JSON.stringify(await WAYS[way](documents)));
}
