import { recordSearchToUrlFragment, type RecordSearch } from './record-address.js';

/** Shows the result of a search by changing the URL fragment. */
export function runSearch(search: RecordSearch): void {
  const address = recordSearchToUrlFragment(search);
  // Repeating a search does not change the URL, so fire the event manually to reload the results.
  if (location.hash === address) window.dispatchEvent(new Event('hashchange'));
  else location.hash = address;
}
