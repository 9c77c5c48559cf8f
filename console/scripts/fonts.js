import { readFileSync } from 'node:fs';

const fontFace =
  /@font-face \{[^}]*?font-weight: (\d+);\s*font-style: (\w+);\s*src: url\('data:font\/woff2;base64,([^']+)'\)[^}]*\}/g;
const used = ['400-normal', '400-italic', '700-normal'];

/**
 * Moves the fonts that Cloudscape embeds in its style sheet into files, and drops those that the
 * console does not use. The content security policy then needs no data: source for fonts.
 * @type {import('esbuild').Plugin}
 */
export const fontFiles = {
  name: 'font-files',
  setup(build) {
    /** @type {Map<string, Buffer>} */
    const fonts = new Map();

    /** @type {(rule: string, weight: string, style: string, data: string) => string} */
    const extract = (rule, weight, style, data) => {
      if (!used.includes(`${weight}-${style}`)) return '';
      const name = `open-sans-${weight}-${style}.woff2`;
      fonts.set(name, Buffer.from(data, 'base64'));
      return rule.replace(`data:font/woff2;base64,${data}`, name);
    };

    build.onLoad({ filter: /global-styles[\\/]index\.css$/ }, ({ path }) => {
      const contents = readFileSync(path, 'utf8').replace(fontFace, extract);
      if (fonts.size !== used.length) throw new Error(`${path} does not have the expected fonts`);
      return { contents, loader: 'css' };
    });
    build.onResolve({ filter: /^open-sans-.*\.woff2$/ }, ({ path }) => ({ path, namespace: 'font' }));
    build.onLoad({ filter: /./, namespace: 'font' }, ({ path }) => ({ contents: fonts.get(path), loader: 'file' }));
  },
};
