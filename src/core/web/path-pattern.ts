/** Matches the path of a request against that of a route, `/topics/{topic}/records`. */

/**
 * The decoded values of the pattern's names; undefined when the path is another one, or has a `%` that encodes nothing. A value may hold
 * any character, also a slash as `%2F`. A slash at the end counts for nothing.
 */
export function matchPath(pattern: string, path: string): Record<string, string> | undefined {
  const wanted = pattern.split('/')
  const given = (path.length > 1 ? path.replace(/\/$/, '') : path).split('/')
  if (wanted.length !== given.length) return undefined
  const values: Record<string, string> = {}
  for (const [index, part] of wanted.entries()) {
    const text = decoded(given[index] ?? '')
    if (part.startsWith('{') && text !== undefined && text !== '') values[part.slice(1, -1)] = text
    else if (text !== part) return undefined
  }
  return values
}

function decoded(text: string): string | undefined {
  try {
    return decodeURIComponent(text)
  } catch {
    return undefined
  }
}
