// A client without the recipe's option, which therefore uses the fetch of Next.js.
import { Coracle } from 'coracle';

globalThis.plain ??= new Coracle(process.env.NODES.split(','));
export const posts = globalThis.plain.collection('posts');
