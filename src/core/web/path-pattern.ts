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

function decoded(text: string): string | undefined {
  try {
    return decodeURIComponent(text)
  } catch {
    return undefined
  }
}
