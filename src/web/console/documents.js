// Documents, indexes, tokens, activity and backups. The first view does without them, and main.js gets them after it.

export { ActivityView } from './activity_view.js';
export { openBackup } from './backup.js';
export { CollectionView } from './collection_view.js';
export { Editor } from './editor.js';
export { openIndexes } from './indexes.js';
export { TokensView } from './tokens_view.js';
export { openDrop, openExport, openImport } from './transfer.js';
