import Box from '@cloudscape-design/components/box';
import type { ReactNode } from 'react';

/** A headline number, with an optional remark below it. */
export function Figure({ value, children }: { value: string; children?: ReactNode }) {
  return (
    <>
      <Box fontSize="heading-xl" fontWeight="bold" padding={{ top: 'xxs' }}>
        <span className="wrap">{value}</span>
      </Box>
      {children && <div className="remark">{children}</div>}
    </>
  );
}
