import { useMemo } from 'react';
import { Client } from '../api/client';
import { SessionContext, type Identity } from '../session/context';
import { offeredRegions, useRegion } from '../session/regions';
import type { SignIn } from '../session/storage';
import { signOut } from '../session/store';
import { formatTime } from '../ui/format';
import { Layout } from './Layout';
import { LeaveDialog } from './LeaveDialog';
import { sectionOf } from './navigation';
import { confirmLeaving, href, navigate, useLocation } from './router';
import { choices, TopBar, type Menu } from './TopBar';
import { UnservedRegion } from './UnservedRegion';

const rejected = 'Your credentials have expired or were revoked. Sign in again to continue.';

/** Returns "root", a user's name, or a role's name with the session's. */
function shortName({ arn }: Identity): string {
  return arn.replace(/^.*:(?:assumed-role\/|(?:federated-)?user\/(?:.*\/)?|(?=root$))/, '');
}

function accountMenu({ identity, endsAt }: SignIn): Menu {
  return {
    type: 'menu-dropdown',
    iconName: 'user-profile',
    text: shortName(identity),
    ariaLabel: `Signed in as ${shortName(identity)}`,
    title: `Account ${identity.account}`,
    description: `Account ${identity.account}, until ${formatTime(new Date(endsAt))}`,
    items: [
      { id: 'licenses', text: 'Third-party licenses', href: 'licenses.txt', external: true },
      { id: 'sign-out', text: 'Sign out' },
    ],
    onItemClick: ({ detail }) => {
      if (detail.id !== 'sign-out') return;
      confirmLeaving(() => {
        signOut('You have signed out.');
        navigate(href('/'));
      });
    },
  };
}

export function SignedIn({ signIn, served }: { signIn: SignIn; served: string[] }) {
  const { path } = useLocation();
  const { region, unserved } = useRegion(served);
  const session = useMemo(() => {
    const onCredentialRejected = () => signOut(rejected, signIn.id);
    const client = new Client(region, signIn.credential, { onCredentialRejected });
    return { client, identity: signIn.identity, region, regions: offeredRegions(served, region) };
  }, [signIn, region, served]);

  const switchRegion = (next: string) => {
    location.hash = href(sectionOf(path), { region: next }); // a key of one Region does not exist in the next
  };
  const regionMenu: Menu = {
    ...choices(Object.fromEntries(session.regions.map((name) => [name, name])), region, switchRegion),
    text: region,
    ariaLabel: `Region: ${region}`,
    title: 'Region',
  };

  return (
    <SessionContext value={session}>
      <TopBar menus={[regionMenu, accountMenu(signIn)]} />
      {unserved ? <UnservedRegion name={unserved} /> : <Layout endsAt={signIn.endsAt} />}
      <LeaveDialog />
    </SessionContext>
  );
}
