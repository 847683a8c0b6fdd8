/** The names under which the IDs from an outbox are stored (`aliases.ts`). */

/** Aliases share their names with deduplication IDs, and an application may use a job's ID as one. */
const prefix = 'sluice-job-id:'

export function aliasNameOf(jobId: string): string {
  return prefix + jobId
}

export function aliasIdOf(name: string | undefined): string | undefined {
  return isAliasName(name) ? name?.slice(prefix.length) : undefined
}

export function isAliasName(name: string | undefined): boolean {
  return name?.startsWith(prefix) === true
}
