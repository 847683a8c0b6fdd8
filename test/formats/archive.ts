/** The layout of an archive, and the settings and environment of the node that writes or opens it. */
import { execFile } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { promisify } from 'node:util'

const run = promisify(execFile)
const directory = fileURLToPath(new URL('data', import.meta.url))

/** The contents of `manifest.json`. */
interface Manifest {
  readonly commit: string
  readonly ids: Record<string, string>
}

export const backupKey = 'a key that only protects test data'

export const archiveOf = (level: number): string => join(directory, `level-${level}.tar.gz`)
export const nodeDirOf = (dir: string): string => join(dir, 'cluster/node-1')
export const storeUrlOf = (dir: string): string => pathToFileURL(join(dir, 'store')).href

export function archivedLevels(): readonly number[] {
  return readdirSync(directory).flatMap((name) => /(?<=^level-)\d+/.exec(name)?.map(Number) ?? [])
}

export async function pack(dir: string, level: number, manifest: Manifest): Promise<void> {
  await writeFile(join(dir, 'manifest.json'), JSON.stringify(manifest))
  const omitted = ['ballast', 'node.log', 'node.properties', 'cluster.json', 'LOG', 'LOG.old']
  const flags = omitted.map((name) => `--exclude=${name}`)
  await run('tar', ['-czf', archiveOf(level), ...flags, '-C', dir, '.'])
}

export async function unpack(level: number, dir: string): Promise<Manifest> {
  await run('tar', ['-xmzf', archiveOf(level), '--no-same-owner', '-C', dir])
  return JSON.parse(await readFile(join(dir, 'manifest.json'), 'utf8')) as Manifest
}

/** Returns the settings that the release of a level knows, each as `key=value`. */
export function settingsOf(level: number, dir: string): readonly string[] {
  const since = (first: number, ...settings: string[]): string[] => (level < first ? [] : settings)
  return [
    ...since(2, 'offsets.topic.num.partitions=2', 'transaction.state.log.num.partitions=2'),
    ...since(2, 'log.cleaner.backoff.ms=500', 'log.retention.check.interval.ms=500'),
    ...since(
      3,
      'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users=User:ANONYMOUS',
      'metadata.log.max.record.bytes.between.snapshots=4000',
    ),
    ...since(
      4,
      'share.coordinator.state.topic.num.partitions=2',
      'scheduled.topic.num.partitions=2',
      `remote.log.storage.url=${storeUrlOf(dir)}`,
      'remote.log.manager.task.interval.ms=500',
      'remote.log.upload.interval.ms=1000',
    ),
    ...since(5, `backup.encryption.key=${backupKey}`),
  ]
}

/** The variables that load and configure `preload.js`. */
export function environmentOf(
  shiftMs: number,
  redirects: Readonly<Record<string, number | string>> = {},
): Record<string, string> {
  return {
    NODE_OPTIONS: `--import=${new URL('preload.js', import.meta.url).href}`,
    STORED_FORMATS: JSON.stringify({ shiftMs, redirects }),
  }
}
