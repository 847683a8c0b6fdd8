/**
 * Resolves topic IDs to names. A log directory stores only IDs. The names are in the metadata log, which is next to the
 * data directory in a local cluster and with the default settings.
 */
import { existsSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { type Finding } from './finding.ts'
import { readMetadataLog } from './read-metadata-log.ts'

/** The default location of the metadata log for a data directory. */
export function metadataBeside(path: string): string {
  return join(dirname(resolve(path)), 'metadata')
}

/** Topic names by ID. Empty if there is no metadata log; rejects if the log is unreadable. */
export async function topicNamesIn(metadata: string): Promise<ReadonlyMap<string, string>> {
  if (!existsSync(metadata)) return new Map()
  const { topics } = await readMetadataLog(metadata)
  return new Map([...topics.values()].map(({ id, name }) => [id, name]))
}

/** Replaces the topic IDs in findings with names, where they are known. */
export async function withTopicNames(
  metadata: string,
  findings: readonly Finding[],
): Promise<readonly Finding[]> {
  if (findings.length === 0) return findings
  const names = await topicNamesIn(metadata).catch(() => new Map<string, string>()) // fall back to IDs
  const named = (text: string): string =>
    text.replace(/[\w-]{22}(?=-\d)/g, (id) => names.get(id) ?? id)
  return findings.map(({ what, name, problem }) => {
    return { what, name: named(name), problem: named(problem) }
  })
}
