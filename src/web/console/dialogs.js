// The import, the schema's dialog, and the editor's form and links. They are loaded when a collection is opened.

export { formFor } from './document_form.js';
export { linksOf } from './document_links.js';
export { ImportDialog } from './import_dialog.js';
export { SchemaDialog } from './schema.js';
