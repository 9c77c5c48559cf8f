import Badge from '@cloudscape-design/components/badge';
import Box from '@cloudscape-design/components/box';
import Link from '@cloudscape-design/components/link';
import SpaceBetween from '@cloudscape-design/components/space-between';
import '../keys/keys.css';

export function NameCell({ name, href, description }: { name: string; href: string; description?: string }) {
  return (
    <div className="wrap">
      <Link href={href}>{name}</Link>
      {description && (
        <Box variant="small" display="block">
          <span className="key-description">{description}</span>
        </Box>
      )}
    </div>
  );
}

/** Shows the labels of a version. */
export function Labels({ labels = [] }: { labels?: string[] }) {
  if (labels.length === 0) return <>–</>;
  return (
    <SpaceBetween direction="horizontal" size="xxs">
      {labels.map((label) => (
        <Badge key={label} color={label === 'AWSCURRENT' ? 'green' : 'grey'}>
          <span className={/^AWS[A-Z]{1,8}$/.test(label) ? 'nowrap' : 'wrap'}>{label}</span>
        </Badge>
      ))}
    </SpaceBetween>
  );
}
