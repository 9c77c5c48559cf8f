import Box from '@cloudscape-design/components/box';
import Icon from '@cloudscape-design/components/icon';

/** Stands in for a fact that the user may not read. */
export function NoPermission({ action }: { action: string }) {
  return (
    <Box variant="span" color="text-status-inactive">
      <span className="nowrap" title={`This needs ${action}.`}>
        <Icon name="lock-private" /> No permission
      </span>
    </Box>
  );
}
