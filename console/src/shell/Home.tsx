import Container from '@cloudscape-design/components/container';
import { useEffect } from 'react';
import { useSession } from '../session/context';
import { Empty } from '../ui/Empty';
import { Loading } from '../ui/Loaded';
import { Page } from '../ui/Page';
import { href, navigate } from './router';

/** Opens the first page that the user may see. */
export function Home({ first, loading }: { first?: string; loading: boolean }) {
  const { identity, region } = useSession();
  useEffect(() => {
    if (first) navigate(href(first), { replace: true });
  }, [first]);

  if (loading || first) return <Loading what="your permissions" />;
  return (
    <Page title="No pages to show">
      <Container>
        <Empty title={`Your policies allow nothing that the console lists in ${region}`}>
          Ask your account&apos;s administrator to give <span className="wrap">{identity.arn}</span> a permission such
          as kms:ListKeys, or select another Region. A direct link to a key still works if its policy allows you.
        </Empty>
      </Container>
    </Page>
  );
}
