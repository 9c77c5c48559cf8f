import Link from '@cloudscape-design/components/link';
import { useSession } from '../session/context';
import { arnHref } from '../ui/ResourceLink';

/** Shows a node's warning, with a link for each ARN that has a page, in whichever Region. */
export function LinkedArns({ text }: { text: string }) {
  const { identity } = useSession();
  return text.split(/(arn:aws:[^\s,;]*[^\s,;.])/).map((part, index) => {
    const route = arnHref(part, identity.account);
    if (!route) return part;
    return (
      <Link key={index} variant="primary" href={route}>
        {part}
      </Link>
    );
  });
}
