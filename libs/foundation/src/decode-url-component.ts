/** Percent-decodes a part of a URL. Returns `otherwise` if it is malformed. */
export function decodeUrlComponent(text: string, otherwise = text): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return otherwise;
  }
}
