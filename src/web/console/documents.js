// Documents, indexes, tokens, activity and backups. The first view does without them, and main.js gets them after it.

import { ActivityView } from './activity/activity_view.js';
import { BackupsView } from './backups/backups_view.js';
import { DataOverview } from './grid/data_view.js';
import { TokensView } from './tokens/tokens_view.js';

export { CollectionView } from './grid/collection_view.js';
export { Editor } from './editor/editor.js';
export { openExport, openImport } from './transfer/transfer.js';
export const PANELS = { data: DataOverview, activity: ActivityView, tokens: TokensView, backups: BackupsView };

// CMakeLists.txt fills in the style sheets that the first view does not need.
const laterStyle = new CSSStyleSheet();
laterStyle.replaceSync(String.raw`@later_style@`);
document.adoptedStyleSheets = [laterStyle];
