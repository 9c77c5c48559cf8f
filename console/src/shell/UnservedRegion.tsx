import Alert from '@cloudscape-design/components/alert';
import Button from '@cloudscape-design/components/button';
import { useSession } from '../session/context';
import { visible } from '../ui/format';
import { Page } from '../ui/Page';
import { sectionOf } from './navigation';
import { href, useLocation } from './router';

/** Replaces the page, because another Region can have another object of the same name. */
export function UnservedRegion({ name }: { name: string }) {
  const { region } = useSession();
  const { path } = useLocation();
  return (
    <main className="sign-in wrap">
      <Page title="Region not served">
        <Alert type="error" action={<Button href={href(sectionOf(path), { region })}>Go to {region}</Button>}>
          This cluster does not serve the Region {visible(name)}. Check the address, or choose a Region at the top of
          the page.
        </Alert>
      </Page>
    </main>
  );
}
