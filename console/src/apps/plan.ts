import type { Client } from '../api/client';
import type { GivenRight, Trust } from '../api/admin.gen';
import { iamCall, unlessMissing } from '../iam/api';
import { marks, ownPolicy, pathOf, type Owner } from '../iam/layout';
import { describeRights, generatePolicies } from '../iam/rights';
import type { Call } from '../keys/api';
import type { Session } from '../session/context';
import type { FormTexts } from './fields';
import { findRights } from './lookup';
import { describeTrust, trustOf } from './workloads';

/** How an application, person or team will be created. */
export interface Plan {
  name: string;
  arn: string;
  rights?: GivenRight[] | null;
  trust?: Trust;
  /** What the review shows, by label. */
  summary: Record<string, string[]>;
  documents?: Record<string, string | undefined>;
  warning?: string;
  /** Calls of IAM. For a user, the last one returns the access key. */
  calls: Call[];
}

/** Fails if any of the lookups, which are inputs by operation, finds something. */
export async function requireFree(client: Client, owner: Owner, name: string, lookups: Record<string, object>) {
  const found = await Promise.all(
    Object.entries(lookups).map(([operation, input]) => unlessMissing(client.query('iam', operation, input))),
  );
  if (found.some(Boolean)) throw new Error(`The name ${name} is taken. Choose another, or run kmsd ${owner} update.`);
}

/** It adds no audience to a registered provider, because that would affect the provider's other roles. */
async function providerCalls(session: Session, trust: Trust, arn?: string): Promise<Call[]> {
  const input = { OpenIDConnectProviderArn: arn };
  const provider = await unlessMissing(session.client.query('iam', 'GetOpenIDConnectProvider', input));
  if (!provider) return [iamCall('CreateOpenIDConnectProvider', { Url: trust.issuer, ClientIDList: [trust.audience] })];
  const audiences = provider.list('ClientIDList').map((member) => member.text());
  if (audiences.includes(trust.audience)) return [];
  throw new Error(
    `The provider accepts the audiences ${audiences.join(', ')}. Choose one, or run the command with --add-audience.`,
  );
}

/** Looks everything up, and changes nothing. */
export async function planApp(session: Session, form: FormTexts): Promise<Plan> {
  const { account } = session.identity;
  const name = form.name?.trim() ?? '';
  const trust = trustOf(form);
  const generated = await generatePolicies(session.client, { rights: await findRights(session, form), trust });
  const { policy: PolicyDocument, trustPolicy: AssumeRolePolicyDocument, providerArn, rights, warnings } = generated;
  const { PolicyName, PolicyArn } = ownPolicy('app', name, account);
  await requireFree(session.client, 'app', name, {
    GetUser: { UserName: name },
    GetRole: { RoleName: name },
    GetPolicy: { PolicyArn },
  });

  const kind = trust ? 'Role' : 'User';
  const named = { [`${kind}Name`]: name };
  const calls = [
    ...(trust ? await providerCalls(session, trust, providerArn) : []),
    iamCall(`Create${kind}`, { ...named, ...marks('app', name), AssumeRolePolicyDocument }),
    iamCall('CreatePolicy', { PolicyName, PolicyDocument, ...marks('app', name) }),
    iamCall(`Attach${kind}Policy`, { ...named, PolicyArn }),
    ...(trust ? [] : [iamCall('CreateAccessKey', named)]),
  ];
  return {
    name,
    arn: `arn:aws:iam::${account}:${kind.toLowerCase()}${pathOf('app')}${name}`,
    rights,
    trust,
    summary: {
      ...describeRights(rights),
      'Signs in with': [trust ? describeTrust(trust) : 'A new access key'],
    },
    documents: { Policy: PolicyDocument, 'Trust policy': AssumeRolePolicyDocument },
    warning: warnings?.join(' '),
    calls,
  };
}
