// Documents, indexes, tokens, activity and backups. The first view does without them, and main.js gets them after it.

import { ActivityView } from './activity_view.js';
import { BackupsView } from './backups_view.js';
import { DataOverview } from './data_view.js';
import { TokensView } from './tokens_view.js';

export { CollectionView } from './collection_view.js';
export { Editor } from './editor.js';
export { openDrop, openExport, openImport } from './transfer.js';
export const PANELS = { data: DataOverview, activity: ActivityView, tokens: TokensView, backups: BackupsView };
