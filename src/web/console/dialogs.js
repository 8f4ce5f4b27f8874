// The dialogs for imports, schemas and changes of many documents, and the editor's form and links. They are loaded when
// a collection is opened.

export { ChangeDialog } from './change_dialog.js';
export { formFor } from './document_form.js';
export { linksOf } from './document_links.js';
export { ImportDialog } from './import_dialog.js';
export { SchemaDialog } from './schema.js';
