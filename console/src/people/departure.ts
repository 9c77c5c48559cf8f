import { href } from '../shell/router';
import { includes, type Who } from './lookup';

/** What the address of a report contains: whom it covers, and the name by which they were found. */
export interface Departure {
  name: string;
  who: Who[];
  /** The teams of a removed user, which IAM no longer knows. A report that covers anyone else lacks them. */
  formerTeams?: string[];
}

/** Returns the address of a report, which also covers those in `more`. */
export function departureHref({ name, who, formerTeams }: Departure, more: Who[] = []): string {
  const all = [...who, ...more.filter((each) => !includes(who, each))];
  const pairs = all.flatMap(({ user, arn = '', issuer = '', subject = '' }) =>
    Object.entries<string>(user ? { user, arn } : { issuer, subject }),
  );
  if (formerTeams && all.length === 1) pairs.push(['teams', formerTeams.join(' ')]);
  return `${href('/users/-/departure')}?${new URLSearchParams([...pairs, ['name', name]]).toString()}`;
}

export function parseDeparture(query: URLSearchParams): Departure {
  const users = query.getAll('user').map((user, index) => ({ user, arn: query.getAll('arn')[index] || undefined }));
  const subjects = query
    .getAll('subject')
    .map((subject, index) => ({ subject, issuer: query.getAll('issuer')[index] }));
  const formerTeams = query.get('teams')?.split(' ').filter(Boolean);
  return { name: query.get('name') ?? query.get('subject') ?? '', who: [...users, ...subjects], formerTeams };
}
