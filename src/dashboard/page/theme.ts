/** The color theme, stored in the browser's local storage. `system` follows the OS setting. */
export type Theme = 'system' | 'light' | 'dark';

const KEY = 'metad-theme';
const ORDER: readonly Theme[] = ['system', 'light', 'dark'];

export const currentColorTheme = (): Theme =>
  ORDER.find((each) => each === localStorage.getItem(KEY)) ?? 'system';

export function applyTheme(): void {
  document.documentElement.dataset['theme'] = currentColorTheme();
}

export function nextTheme(): Theme {
  localStorage.setItem(KEY, ORDER[ORDER.indexOf(currentColorTheme()) + 1] ?? 'system');
  applyTheme();
  return currentColorTheme();
}
