import Button from '@cloudscape-design/components/button';
import Container from '@cloudscape-design/components/container';
import { Component, useEffect, type ReactNode } from 'react';
import { toError } from '../api/errors';
import { routes, type Route } from '../routes';
import { Empty } from '../ui/Empty';
import { ErrorAlert } from '../ui/ErrorAlert';
import { Loading } from '../ui/Loaded';
import { Page } from '../ui/Page';
import { useLoad } from '../ui/useLoad';
import { href, matchPath, type PageProps } from './router';

function Failure({ error }: { error: Error }) {
  return (
    <Page title="This page failed">
      <ErrorAlert error={error} header="Reload the console" onRetry={() => location.reload()} />
    </Page>
  );
}

/** Keeps a failure in one page from taking down the navigation. */
class Boundary extends Component<{ children: ReactNode }, { error?: Error }> {
  override state: { error?: Error } = {};

  static getDerivedStateFromError(thrown: unknown) {
    return { error: toError(thrown) };
  }

  override render() {
    return this.state.error ? <Failure error={this.state.error} /> : this.props.children;
  }
}

/** Fetches the other pages, so that they still open after an upgrade has replaced the node's files. */
function preload(): void {
  if (performance.getEntriesByName('preload').length > 0) return;
  performance.mark('preload');
  void Promise.allSettled(routes.map(({ page }) => page()));
}

function RoutePage({ route, params }: PageProps & { route: Route }) {
  const { data, error } = useLoad(() => route.page(), [route]);
  useEffect(() => {
    const timer = setTimeout(preload, 5000);
    return () => clearTimeout(timer);
  }, []);

  if (error) return <Failure error={error} />;
  return <Boundary>{data ? <data.default params={params} /> : <Loading what="the page" />}</Boundary>;
}

export function CurrentPage({ path }: { path: string }) {
  for (const route of routes) {
    const params = matchPath(route.path, path);
    if (params) return <RoutePage route={route} params={params} />;
  }
  return (
    <Page title="Page not found">
      <Container>
        <Empty title="The console has no such page" action={<Button href={href('/')}>Go to the start page</Button>}>
          Check the address, or choose a page from the navigation.
        </Empty>
      </Container>
    </Page>
  );
}
