/** Matches a request path against a route pattern such as `/topics/{topic}/records`. */

/**
 * Returns the decoded path parameters, or undefined if the path does not match or has invalid percent-encoding. A
 * parameter may contain any character, including a slash as `%2F`. A trailing slash is ignored.
 */
export function matchPath(pattern: string, path: string): Record<string, string> | undefined {
  const patternSegments = pattern.split('/')
  const pathSegments = (path.length > 1 ? path.replace(/\/$/, '') : path).split('/')
  if (patternSegments.length !== pathSegments.length) return undefined
  const values: Record<string, string> = {}
  for (const [index, part] of patternSegments.entries()) {
    const text = decoded(pathSegments[index] ?? '')
    if (part.startsWith('{') && text !== undefined && text !== '') values[part.slice(1, -1)] = text
    else if (text !== part) return undefined
  }
  return values
}

/**
 * Replaces each path parameter that is `-` with the query parameter `path.NAME`, if there is one, and returns the
 * remaining query. No path can carry the names `.` and `..`, and proxies such as nginx decode `%2F` in a path, but they
 * all leave the query alone.
 */
export function takeNamesFromQuery(
  params: Readonly<Record<string, string>>,
  query: readonly (readonly [string, string])[],
): { readonly params: Record<string, string>; readonly query: [string, string][] } {
  const named = { ...params }
  const rest: [string, string][] = []
  for (const [key, value] of query) {
    const name = key.startsWith('path.') ? key.slice('path.'.length) : ''
    if (params[name] === '-' && value !== '') named[name] = value
    else rest.push([key, value])
  }
  return { params: named, query: rest }
}

function decoded(text: string): string | undefined {
  try {
    return decodeURIComponent(text)
  } catch {
    return undefined
  }
}
