import AppLayout from '@cloudscape-design/components/app-layout';
import BreadcrumbGroup from '@cloudscape-design/components/breadcrumb-group';
import Flashbar from '@cloudscape-design/components/flashbar';
import SideNavigation from '@cloudscape-design/components/side-navigation';
import { useEffect, useState } from 'react';
import { useSession } from '../session/context';
import { clearArrival, useArrival } from '../signin/arrival';
import { NotifyContext, useNotifications } from '../ui/notifications';
import { OutdatedContext, useOutdated } from '../ui/outdated';
import { BreadcrumbContext, type Crumb } from '../ui/Page';
import { useNarrow } from '../ui/useNarrow';
import { CurrentPage } from './CurrentPage';
import { navigationItems, sectionOf, useOffered } from './navigation';
import { href, useLocation } from './router';

const warningMs = 5 * 60_000;

const labels = {
  navigation: 'Pages',
  navigationToggle: 'Open the navigation',
  navigationClose: 'Close the navigation',
  notifications: 'Notifications',
};

/** The navigation is open on wide screens and closed on narrow ones, until the user says otherwise. */
function useNavigationOpen() {
  const narrow = useNarrow();
  const [open, setOpen] = useState(!narrow);
  useEffect(() => setOpen(!narrow), [narrow]);
  return [open, setOpen] as const;
}

export function Layout({ endsAt }: { endsAt: number }) {
  const { region, identity } = useSession();
  const { path } = useLocation();
  const { offered } = useOffered();
  const [navigationOpen, setNavigationOpen] = useNavigationOpen();
  const [crumbs, setCrumbs] = useState<Crumb[]>([]);
  const [notifications, notify] = useNotifications();
  const [outdated, markOutdated] = useOutdated();
  const { error: failedSignIn } = useArrival();

  useEffect(() => {
    const warn = () =>
      notify('warning', 'Your session ends within five minutes. Save your changes before then.', { lasting: true });
    const timer = setTimeout(warn, endsAt - warningMs - Date.now());
    return () => clearTimeout(timer);
  }, [endsAt, notify]);

  useEffect(() => {
    if (!failedSignIn) return;
    const text = `The new sign-in failed. You are still signed in as ${identity.arn}. ${failedSignIn.message}`;
    notify('error', <span className="wrap">{text}</span>, { lasting: true });
    clearArrival();
  }, [failedSignIn, identity, notify]);

  const account = { text: `Account ${identity.account}`, href: href('/') };
  return (
    <AppLayout
      headerSelector="#top-bar"
      ariaLabels={labels}
      toolsHide
      navigationOpen={navigationOpen}
      onNavigationChange={({ detail }) => setNavigationOpen(detail.open)}
      navigationWidth={240}
      maxContentWidth={1600}
      stickyNotifications
      notifications={<Flashbar items={[...outdated, ...notifications]} />}
      breadcrumbs={<BreadcrumbGroup ariaLabel="Breadcrumbs" items={[account, ...crumbs]} />}
      navigation={
        <SideNavigation
          header={{ text: 'Overview', href: href('/') }}
          activeHref={href(sectionOf(path))}
          items={navigationItems(offered)}
        />
      }
      content={
        <NotifyContext value={notify}>
          <BreadcrumbContext value={setCrumbs}>
            <OutdatedContext value={markOutdated}>
              <CurrentPage key={`${region} ${path}`} path={path} />
            </OutdatedContext>
          </BreadcrumbContext>
        </NotifyContext>
      }
    />
  );
}
