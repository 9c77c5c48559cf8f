import Box from '@cloudscape-design/components/box';
import type { ReactNode } from 'react';

interface Props {
  title: string;
  /** What the user can do about it. */
  children?: ReactNode;
  action?: ReactNode;
}

export function Empty({ title, children, action }: Props) {
  return (
    <Box textAlign="center" color="inherit" padding={{ vertical: 'm' }}>
      <Box variant="strong" color="inherit">
        {title}
      </Box>
      <Box variant="p" color="inherit">
        {children}
      </Box>
      {action && <Box padding={{ top: 's' }}>{action}</Box>}
    </Box>
  );
}
