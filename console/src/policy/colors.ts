import {
  colorBackgroundCellShaded,
  colorBackgroundInputDefault,
  colorBackgroundStatusError,
  colorBackgroundStatusSuccess,
  colorBackgroundStatusWarning,
  colorBorderDividerDefault,
  colorBorderInputDefault,
  colorBorderItemFocused,
  colorTextAccent,
  colorTextBodyDefault,
  colorTextBodySecondary,
  colorTextStatusError,
  colorTextStatusSuccess,
  colorTextStatusWarning,
  fontFamilyMonospace,
} from '@cloudscape-design/design-tokens';
import type { CSSProperties } from 'react';

/** Gives Cloudscape's tokens, whose variables have generated names, fixed names for the editor and the diff. */
export const colors = {
  '--policy-font': fontFamilyMonospace,
  '--policy-text': colorTextBodyDefault,
  '--policy-secondary': colorTextBodySecondary,
  '--policy-accent': colorTextAccent,
  '--policy-background': colorBackgroundInputDefault,
  '--policy-shade': colorBackgroundCellShaded,
  '--policy-divider': colorBorderDividerDefault,
  '--policy-border': colorBorderInputDefault,
  '--policy-focus': colorBorderItemFocused,
  '--policy-error': colorTextStatusError,
  '--policy-error-background': colorBackgroundStatusError,
  '--policy-warning': colorTextStatusWarning,
  '--policy-warning-background': colorBackgroundStatusWarning,
  '--policy-success': colorTextStatusSuccess,
  '--policy-success-background': colorBackgroundStatusSuccess,
} as CSSProperties;
