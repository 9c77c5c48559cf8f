import { href } from '../shell/router';
import { includes, type Who } from './lookup';

/** What the address of a report contains: whom it covers, and the name by which they were found. */
export interface Departure {
  name: string;
  who: Who[];
}

/** Returns the address of a report, which also covers those in `more`. */
export function departureHref({ name, who }: Departure, more: Who[] = []): string {
  const all = [...who, ...more.filter((each) => !includes(who, each))];
  const pairs = all.flatMap(({ user, arn = '', issuer = '', subject = '' }) =>
    Object.entries<string>(user ? { user, arn } : { issuer, subject }),
  );
  return `${href('/users/-/departure')}?${new URLSearchParams([...pairs, ['name', name]]).toString()}`;
}

export function parseDeparture(query: URLSearchParams): Departure {
  const users = query.getAll('user').map((user, index) => ({ user, arn: query.getAll('arn')[index] || undefined }));
  const subjects = query
    .getAll('subject')
    .map((subject, index) => ({ subject, issuer: query.getAll('issuer')[index] }));
  return { name: query.get('name') ?? query.get('subject') ?? '', who: [...users, ...subjects] };
}
