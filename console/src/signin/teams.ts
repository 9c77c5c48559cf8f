import { ListOwnTeams } from '../api/admin.gen';
import { Client } from '../api/client';
import { toError } from '../api/errors';
import type { OidcConfig } from '../session/config';
import { defaultRegion } from '../session/regions';
import type { Secrets } from '../session/storage';
import { describeClaim, describeGroups } from './groups';
import { claimsOf } from './oidc';

/** The roles for which an ID token can be exchanged. The token stays in memory until then. */
export interface Offer {
  roles: string[];
  assume: (role: string) => Promise<Secrets>;
}

/** A refused ID token, with what an administrator needs to admit its holder. */
export class Refusal extends Error {
  readonly subject: string;
  readonly groups: string;
  readonly amr: string;
  readonly acr: string;

  constructor(
    readonly reason: Error,
    token: string,
    { groupsClaim }: OidcConfig,
    seenByCluster?: string[],
  ) {
    super(reason.message);
    const claims = claimsOf(token);
    this.subject = claims.sub ?? '';
    this.groups = describeGroups(claims, groupsClaim, seenByCluster);
    this.amr = describeClaim(claims, 'amr');
    this.acr = describeClaim(claims, 'acr');
  }
}

async function assumeRole(role: string, token: string): Promise<Secrets> {
  const { email, preferred_username: username, sub = '' } = claimsOf(token);
  const name = ([email, username].find(Boolean) ?? sub)
    .replace(/[^\w+=,.@-]/g, '-')
    .slice(0, 64)
    .padEnd(2, '-');
  const input = { RoleArn: role, RoleSessionName: name, WebIdentityToken: token, DurationSeconds: 3600 };
  const issued = (await new Client(defaultRegion).query('sts', 'AssumeRoleWithWebIdentity', input)).child(
    'Credentials',
  );
  return {
    accessKeyId: issued.text('AccessKeyId'),
    secretAccessKey: issued.text('SecretAccessKey'),
    sessionToken: issued.text('SessionToken'),
    expiration: issued.text('Expiration'),
  };
}

export async function findOffer(config: OidcConfig, token: string): Promise<Offer> {
  const { teams, groups } = await new Client(defaultRegion).admin(ListOwnTeams, { token }).catch((error: unknown) => {
    // The configured roles also work in other accounts.
    if (config.roles.length === 0) throw new Refusal(toError(error), token, config);
    return { teams: [], groups: undefined };
  });
  const refuse = (error: unknown) => Promise.reject(new Refusal(toError(error), token, config, groups ?? undefined));
  const roles = [...new Set([...(teams ?? []).map(({ roleArn }) => roleArn), ...config.roles])];
  if (roles.length === 0) {
    const advice = 'If no team has your group, an administrator adds it with kmsd team update TEAM --group GROUP.';
    return refuse(new Error(`You are in no team. ${advice}`));
  }
  return { roles, assume: (role) => assumeRole(role, token).catch(refuse) };
}
