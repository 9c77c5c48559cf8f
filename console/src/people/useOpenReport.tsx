import Link from '@cloudscape-design/components/link';
import { navigate } from '../shell/router';
import { useNotify } from '../ui/notifications';
import { useMounted } from '../ui/useMounted';

/** Returns a function that says what was done and opens a person's report, or links to it if the user has left. */
export function useOpenReport() {
  const notify = useNotify();
  const isShown = useMounted();
  return (done: string, report: string) => {
    if (isShown()) {
      notify('info', `${done} Check below for access that remains.`);
      navigate(report);
      return;
    }
    const link = (
      <Link href={report} color="inverted" variant="primary">
        Check for access that remains
      </Link>
    );
    notify(
      'info',
      <>
        {done} {link}
      </>,
    );
  };
}
