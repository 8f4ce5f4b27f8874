// The dialogs for imports and changes of many documents, the Schema tab, and the editor's links. They are loaded when a
// collection is opened.

export { ChangeDialog } from './change_dialog.js';
export { linksOf } from './document_links.js';
export { ImportDialog } from './import_dialog.js';
export { SchemaTab } from './schema.js';
