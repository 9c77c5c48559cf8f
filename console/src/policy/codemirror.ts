import { defaultKeymap, history, historyKeymap } from '@codemirror/commands';
import { json } from '@codemirror/lang-json';
import { bracketMatching, HighlightStyle, indentOnInput, syntaxHighlighting } from '@codemirror/language';
import { lintGutter, nextDiagnostic, setDiagnostics } from '@codemirror/lint';
import { EditorView, keymap, lineNumbers } from '@codemirror/view';
import { tags } from '@lezer/highlight';
import type { Problem } from './document';

export interface Editor {
  setText: (text: string) => void;
  setProblems: (problems: Problem[]) => void;
  /** Takes the focus and selects a range. */
  select: (from: number, to: number) => void;
  destroy: () => void;
}

function markStyles(severity: Problem['severity']) {
  const color = `var(--policy-${severity})`;
  return {
    [`.cm-lintRange-${severity}`]: {
      background: `color-mix(in srgb, ${color} 10%, transparent)`,
      textDecoration: `underline wavy ${color}`,
      textUnderlineOffset: '3px',
    },
    [`.cm-diagnostic-${severity}`]: { borderLeftColor: color },
  };
}

const theme = EditorView.theme({
  '&': {
    maxHeight: 'max(60vh, 320px)',
    overflow: 'hidden',
    border: '1px solid var(--policy-border)',
    borderRadius: '8px',
    background: 'var(--surface)',
    color: 'var(--text)',
  },
  '&.cm-focused': { outline: '2px solid var(--policy-accent)', outlineOffset: '-1px' },
  '.cm-scroller': { overflow: 'auto', font: '13px/20px var(--policy-font)' },
  '.cm-content': { minHeight: '200px', padding: '8px 0', caretColor: 'var(--text)' },
  '.cm-gutters': { border: 'none', background: 'var(--code-surface)', color: 'var(--muted)' },
  '.cm-lint-marker': { marginTop: '1px' },
  '.cm-tooltip': { border: '1px solid var(--policy-border)', background: 'var(--surface)' },
  ...markStyles('error'),
  ...markStyles('warning'),
});

const highlighting = HighlightStyle.define([{ tag: tags.propertyName, color: 'var(--policy-accent)' }]);

function showProblems(view: EditorView, problems: Problem[]): void {
  const within = (offset: number) => Math.min(offset, view.state.doc.length);
  const diagnostics = problems.flatMap(({ from, to, severity, message }) =>
    from === undefined ? [] : [{ from: within(from), to: within(to ?? from), severity, message }],
  );
  view.dispatch(setDiagnostics(view.state, diagnostics));
  view.contentDOM.ariaInvalid = String(problems.some(({ severity }) => severity === 'error'));
}

/**
 * Replaces selected text by typed text. If Chromium does that itself, it adds style attributes to keep the colors,
 * and reports them as violations of the content security policy.
 */
function typeOverSelection({ inputType, data, cancelable }: InputEvent, view: EditorView): boolean {
  if (inputType !== 'insertText' || data === null || !cancelable || view.state.selection.main.empty) return false;
  view.dispatch(view.state.replaceSelection(data), { userEvent: 'input.type', scrollIntoView: true });
  return true;
}

/** Mounts an editor. Tab is not bound, so it moves the focus as in any other field. */
export function createEditor(host: HTMLElement, label: string, doc: string, onChange: (text: string) => void): Editor {
  // In a shadow root CodeMirror uses constructed style sheets. Elsewhere it adds a style element,
  // which the content security policy forbids.
  const root = host.shadowRoot ?? host.attachShadow({ mode: 'open' });
  const extensions = [
    [json(), syntaxHighlighting(highlighting), bracketMatching(), indentOnInput(), history()],
    [theme, lineNumbers(), lintGutter(), EditorView.lineWrapping],
    keymap.of([...defaultKeymap, ...historyKeymap, { key: 'F8', run: nextDiagnostic }]),
    EditorView.domEventHandlers({ beforeinput: typeOverSelection }),
    EditorView.contentAttributes.of({ 'aria-label': label, tabindex: '0' }),
    EditorView.updateListener.of(({ docChanged, state }) => {
      if (docChanged) onChange(state.doc.toString());
    }),
  ];
  const view = new EditorView({ doc, parent: root, root, extensions });
  return {
    setText(insert) {
      if (insert !== view.state.doc.toString())
        view.dispatch({ changes: { from: 0, to: view.state.doc.length, insert } });
    },
    setProblems: (problems) => showProblems(view, problems),
    select(anchor, head) {
      view.focus();
      view.dispatch({ selection: { anchor, head: Math.min(head, view.state.doc.length) }, scrollIntoView: true });
    },
    destroy: () => view.destroy(),
  };
}
