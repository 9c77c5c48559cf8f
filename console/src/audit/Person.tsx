import Box from '@cloudscape-design/components/box';
import Icon from '@cloudscape-design/components/icon';
import Link from '@cloudscape-design/components/link';
import { isApplication } from '../policy/PrincipalName';
import { href, useLocation } from '../shell/router';
import { visible } from '../ui/format';
import type { VerifiedPerson } from './record';

/** Shows whom the cluster verified, as a link to that person's calls. */
export function Person({ person }: { person: VerifiedPerson }) {
  const { path, query } = useLocation();
  const { issuer, subject, email, arn = '', userId, userName, accountId } = person;
  const origin = issuer
    ? `${email ? 'Email' : 'Subject'} at ${issuer.replace('https://', '')}`
    : `${isApplication(arn) ? 'Application' : 'User'} in ${accountId}`;
  return (
    <div className="wrap">
      <Icon name="security" variant="success" ariaLabel="Verified" />{' '}
      <Link href={href(path, { issuer, subject, userId, period: query.get('period') ?? undefined })}>
        {visible(email ?? subject ?? userName ?? '')}
      </Link>
      <Box variant="small" display="block">
        {origin}
      </Box>
    </div>
  );
}
