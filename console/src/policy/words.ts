import { formatCount } from '../ui/format';

/** Returns a text such as "1 call" or "1,200 calls". */
export function counted(count: number, singular: string, plural = `${singular}s`): string {
  return `${formatCount(count)} ${count === 1 ? singular : plural}`;
}
