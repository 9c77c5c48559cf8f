import type { SideNavigationProps } from '@cloudscape-design/components/side-navigation';
import { ListKMIPClients, ListKMIPObjects } from '../api/admin.gen';
import { routes, type Route } from '../routes';
import { useSession } from '../session/context';
import { useMay, type May } from '../session/useMay';
import { useLoad } from '../ui/useLoad';
import { href, useLocation } from './router';

type Entry = NonNullable<Route['nav']> & { path: string };

const entries: Entry[] = routes.flatMap(({ path, nav }) => (nav ? [{ ...nav, path }] : []));
const actions = [...new Set(entries.flatMap(({ needs }) => needs))];

/** Returns the path of the navigation entry that a page belongs to. */
export function sectionOf(path: string): string {
  return entries.find((entry) => `${path}/`.startsWith(`${entry.path}/`))?.path ?? '/';
}

/** KMIP's pages are listed once the account has a client or an object, and while one of them is open. */
function useShowsKmip(may: May): boolean {
  const { client } = useSession();
  const isOpen = useLocation().path.startsWith('/kmip/');
  const mayList = may('kmsd:ListKMIPClients') && may('kmsd:ListKMIPObjects');
  const { data: isUsed, error } = useLoad(
    async (signal) => {
      if (!mayList) return false;
      const { clients } = await client.admin(ListKMIPClients, {}, { signal });
      return Boolean(clients?.length || (await client.admin(ListKMIPObjects, {}, { signal })).objects?.length);
    },
    [client, mayList],
    { retries: true },
  );
  return isOpen || !mayList || error !== undefined || isUsed === true;
}

/** Returns the navigation entries that the user may open. */
export function useOffered(): { offered: Entry[]; loading: boolean } {
  const may = useMay(actions);
  const showsKmip = useShowsKmip(may);
  const offered = entries.filter(({ section, needs }) => needs.some(may) && (section !== 'KMIP' || showsKmip));
  return { offered, loading: may.loading };
}

export function navigationItems(offered: Entry[]): SideNavigationProps.Item[] {
  return [...new Set(offered.map(({ section }) => section))].map((section) => ({
    type: 'section',
    text: section,
    items: offered
      .filter((entry) => entry.section === section)
      .map(({ text, path }) => ({ type: 'link', text, href: href(path) })),
  }));
}
