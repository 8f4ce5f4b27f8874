// All that is about documents. The first view does without it, and main.js gets it right after that.

export { CollectionView } from './collection_view.js';
export { Editor } from './editor.js';
export { openDrop, openExport, openImport } from './transfer.js';
