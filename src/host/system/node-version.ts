/**
 * Decides whether Sluice uses the private interfaces of Node.js and V8's tuning flags. Either can change in any major
 * version, and other runtimes imitate Node's names without behaving the same.
 */

/** Before you change this version, review every use of `isTestedNode`. */
export const testedNodeMajor = 26

export const isTestedNode: boolean =
  process.versions.node.startsWith(`${testedNodeMajor}.`) &&
  !('bun' in process.versions || 'deno' in process.versions)
