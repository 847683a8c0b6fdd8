/**
 * Loads packages that may be missing. A native package is missing if the install omitted optional dependencies, if it
 * has no binary for the platform, or if the program was bundled into one file. The name is passed to `import` as a
 * variable, so that bundlers do not look for binaries.
 */

/** Returns the package's exports, or undefined if it cannot be loaded. */
export async function optionalModule(name: string): Promise<unknown> {
  try {
    return (await import(name)) as unknown
  } catch {
    return undefined
  }
}
