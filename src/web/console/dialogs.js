// The dialogs for imports and changes of many documents, the Schema tab, the table panel, and the editor's links. They
// are loaded after the first view.

export { UNCOUNTED, wouldCascade } from './bulk/delete_effects.js';
export { ChangeDialog } from './bulk/change_dialog.js';
export { declaredLinks, guessedLinks } from './relations/document_links.js';
export { ImportDialog } from './transfer/import_dialog.js';
export { openDrop } from './bulk/drop_dialog.js';
export { RemovalDialog } from './bulk/removal_dialog.js';
export { SchemaTab } from './schema/schema.js';
export { openTablePanel } from './schema/table_panel.js';
