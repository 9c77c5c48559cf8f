import Link from '@cloudscape-design/components/link';
import { useSession } from '../session/context';
import { href } from '../shell/router';

function parseArn(arn: string) {
  const [, service = '', region = '', account, resource = arn] =
    /^arn:[^:]*:([^:]*):([^:]*):([^:]*):(.*)$/.exec(arn) ?? [];
  // In a policy, the Region can be a pattern.
  return { service, region: /^[a-z\d-]+$/.test(region) ? region : undefined, account, resource };
}

/** Returns the address of the page for an ARN, if the account has one. */
export function arnHref(arn: string, ownAccount: string): string | undefined {
  const { service, region, account, resource } = parseArn(arn);
  if (account !== ownAccount) return undefined;
  const [type, ...path] = resource.split('/');
  const name = encodeURIComponent(path.at(-1) ?? '');
  if (service === 'kms' && type === 'key') return href(`/keys/${name}`, { region });
  if (service === 'ssm' && type === 'parameter' && path.length > 0)
    return href(`/parameters/${encodeURIComponent(path.join('/'))}`, { region });
  if (service === 'secretsmanager' && resource.startsWith('secret:')) {
    // Without the rest of its ARN, a name with the suffix could be another secret's.
    const secret = region && /-[A-Za-z\d]{6}$/.test(resource) ? arn : resource.replace(/^secret:|-\?{6}$/g, '');
    return href(`/secrets/${encodeURIComponent(secret)}`, { region });
  }
  if (service === 'kmip' && type === 'object') {
    const [group, id] = path;
    return href('/kmip/objects', { group, id: id === '*' ? undefined : id });
  }
  if (service === 'kmsd' && type === 'kmip-client')
    return href(name === '*' ? '/kmip/clients' : `/kmip/clients/${name}`);
  if (service !== 'iam' || (type !== 'user' && type !== 'role')) return undefined;
  if (resource.startsWith('role/kmsd-team/')) return href(`/teams/${name}`);
  return href(`${resource.startsWith(`${type}/kmsd-app/`) ? '/applications' : ''}/${type}s/${name}`);
}

/** Shows an ARN without its prefix, as a link if the console has a page for it. Other text is shown as it is. */
export function ResourceLink({ arn, text }: { arn: string; text?: string }) {
  const { identity } = useSession();
  const { resource } = parseArn(arn);
  const route = arnHref(arn, identity.account);
  return (
    <span className="wrap" title={arn}>
      {route ? <Link href={route}>{text ?? resource}</Link> : (text ?? resource)}
    </span>
  );
}
