// Documents, indexes, tokens and backups. The first view does without them, and main.js gets them right after that.

export { openBackup } from './backup.js';
export { CollectionView } from './collection_view.js';
export { Editor } from './editor.js';
export { openIndexes } from './indexes.js';
export { TokensView } from './tokens_view.js';
export { openDrop, openExport, openImport } from './transfer.js';
