import Button from '@cloudscape-design/components/button';

export function RefreshButton({ onClick }: { onClick: () => void }) {
  return <Button iconName="refresh" ariaLabel="Refresh" formAction="none" onClick={onClick} />;
}
