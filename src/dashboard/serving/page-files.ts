import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseJson } from '@metad/foundation';

const served = /\.(html|css|js|svg|woff2)$/;
/** The HTML pages, as a map from URL path to file. */
export const HTML_FILES_BY_URL_PATH: Readonly<Record<string, string>> = {
  '/': '/dashboard/index.html',
  '/docs': '/dashboard/docs.html',
};

/**
 * The directories with the dashboard's browser files and the shared modules that they import, by
 * URL path.
 */
const FOLDERS = {
  dashboard: '../page',
  'libs/kinds/src': '../../../libs/kinds/src',
  'libs/contract/src/status': '../../../libs/contract/src/status',
  'auth/browser': '../../auth/browser',
} as const;

/**
 * Reads the dashboard's static files into memory at startup. Returns a map from URL path to file,
 * and the text of the page's JavaScript import map. The server answers requests only from memory,
 * so a crafted request path cannot reach the file system.
 */
export function readDashboardStaticFiles() {
  const files = new Map<string, Buffer>();
  for (const [address, where] of Object.entries(FOLDERS)) {
    const folder = join(import.meta.dirname, where);
    for (const name of readdirSync(folder, { recursive: true, encoding: 'utf8' })) {
      if (!served.test(name)) continue;
      files.set(`/${address}/${name.replaceAll('\\', '/')}`, readFileSync(join(folder, name)));
    }
  }
  const page = String(files.get('/dashboard/index.html'));
  // The API documentation page uses the same HTML with another script and stylesheet.
  const docs = page.replace('/main.js', '/docs/main.js').replace('/styles/views', '/docs/docs');
  files.set('/dashboard/docs.html', Buffer.from(docs));
  const [, importMap = ''] = /"importmap">([^]*?)<\/script>/.exec(page) ?? [];
  const { imports } = parseJson(importMap) as { imports: Record<string, string> };
  for (const [library, address] of Object.entries(imports)) {
    files.set(address, readFileSync(new URL(import.meta.resolve(library))));
  }
  return { files, importMap };
}
