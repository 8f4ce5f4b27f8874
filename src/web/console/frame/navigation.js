// The links to the console's views. A token gets only those that it can use.

import { byId, make, refresh } from '../shared/dom.js';
import { icon } from '../shared/icons.js';
import { may } from '../shared/rights.js';
import { hashOf, route, viewOf } from '../shared/route.js';

/** Each view, with the request that its curl line shows.
 * @type {Record<ViewName, {title: string, path: string, isForManagers?: boolean}>} */
export const VIEWS = {
  data: { title: 'Data', path: '/v1/collections' },
  cluster: { title: 'Cluster', path: '/v1/cluster' },
  activity: { title: 'Activity', path: '/v1/activity', isForManagers: true },
  tokens: { title: 'Tokens', path: '/v1/tokens', isForManagers: true },
  backups: { title: 'Backups', path: '/v1/cluster' },
};

export function showNavigation() {
  const now = route();
  const links = /** @type {ViewName[]} */ (Object.keys(VIEWS)).map((view) => {
    const { title, isForManagers } = VIEWS[view];
    const isCurrent = view === viewOf(now);
    const about = {
      href: hashOf({ view, query: [] }),
      hidden: isForManagers && !isCurrent && !may('manage'),
      'aria-current': isCurrent && (now.collection === undefined ? 'page' : 'true'),
      'data-key': view,
    };
    return make('a', about, icon(view), title);
  });
  refresh(byId('views'), ...links);
}
