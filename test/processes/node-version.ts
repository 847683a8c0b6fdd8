/** Lets a test run a program as if on another version of Node.js. */

/** Returns the value of `NODE_OPTIONS` with which `process.versions.node` is `version`, also in child processes. */
export function reportNodeVersion(version: string): string {
  const source = `Object.defineProperty(process.versions, "node", { value: "${version}" })`
  return `--import=data:text/javascript,${encodeURIComponent(source)}`
}
