/**
 * The release from which a rolling upgrade starts, and how to extract a commit's sources. Each release replaces the row.
 */
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { chmod, mkdir, mkdtemp, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { present } from '../../src/base/assert.ts'
import { metadataVersionMax } from '../../src/cluster/metadata/core/features.ts'
import { command as bundledCommand } from '../processes/bundled.ts'

const run = promisify(execFile)
const checkout = fileURLToPath(new URL('../../', import.meta.url))

export interface Release {
  /** The commit ID, or `this` for the checkout. */
  readonly name: string
  /** The highest `metadata.version` that it supports. */
  readonly level: number
  /** The settings for a cluster that this release creates, each as `key=value`. */
  readonly set: readonly string[]
}

/** A release whose sources are in `root`. */
export interface Build extends Release {
  readonly root: string
  /** The path of its `sluice` command. */
  readonly command: string
}

const small = [
  'offsets.topic.num.partitions=3',
  'transaction.state.log.num.partitions=3',
  'share.coordinator.state.topic.num.partitions=3',
  'scheduled.topic.num.partitions=3',
  // Frequent snapshots make each version start from a snapshot that the other version wrote.
  'metadata.log.max.record.bytes.between.snapshots=2000',
]

/** Oldest first. */
export const releases: readonly Release[] = [{ name: '68ca9662', level: 9, set: small }]

export const lastRelease = present(releases.at(-1), 'a release')

/** The checkout. Its command exists once `setup` of `processes/bundled.ts` has run. */
export const thisBuild: Build = {
  name: 'this',
  level: metadataVersionMax,
  set: small,
  root: checkout,
  command: bundledCommand,
}

/** Returns whether git has the release's commit, which a shallow clone may lack. */
export async function isInHistory({ name }: Release): Promise<boolean> {
  return run('git', ['cat-file', '-e', `${name}^{commit}`], { cwd: checkout }).then(
    () => true,
    () => false,
  )
}

/**
 * Extracts the sources from git, once. They are placed inside the checkout, so that Node finds the checkout's packages.
 * The build reports its version with the commit appended, such as `0.3.3+32781f14`.
 */
export async function buildOf(release: Release): Promise<Build> {
  const directory = join(checkout, '.cache/releases')
  const root = join(directory, release.name)
  const build = { ...release, root, command: join(root, 'scripts/entry/sluice.js') }
  if (existsSync(root)) return build
  await mkdir(directory, { recursive: true })
  const fresh = await mkdtemp(join(directory, 'unpacking-'))
  try {
    const archive = join(fresh, 'sources.tar')
    const parts = [
      'package.json',
      'tsconfig.json',
      'src',
      'proto',
      'cluster',
      'scripts/entry',
      'test',
      ':!test/golden',
    ]
    await run('git', ['archive', '--output', archive, release.name, ...parts], { cwd: checkout })
    await run('tar', ['-xf', archive, '-C', fresh])
    await rm(archive)
    await appendCommitToVersion(join(fresh, 'package.json'), release.name)
    await chmod(fresh, 0o755) // readable by a container's user
    await rename(fresh, root)
  } catch (cause) {
    await rm(fresh, { recursive: true, force: true })
    // Another process may have extracted the same release first.
    if (!existsSync(root)) throw cause
  }
  // Node writes its compile cache at exit. Without this, each node of the first cluster would compile all sources.
  const warmCache = join(root, 'scripts/entry/compile.js')
  if (existsSync(warmCache)) await run(process.execPath, [warmCache])
  return build
}

/** Several commits have the same version, so the version alone does not identify a build. */
async function appendCommitToVersion(file: string, commit: string): Promise<void> {
  const manifest = JSON.parse(await readFile(file, 'utf8')) as { readonly version: string }
  await writeFile(file, JSON.stringify({ ...manifest, version: `${manifest.version}+${commit}` }))
}

/** Runs the `sluice` command of a build, and returns its stdout. Rejects if the command fails. */
export async function commandOf({ command }: Build, args: readonly string[]): Promise<string> {
  // Linux divides the CPU among sessions. In this one, the command would compete with every client program.
  const child = spawn(process.execPath, [command, ...args], { detached: true })
  const [stdout, stderr] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    once(child, 'close'),
  ])
  if (child.exitCode !== 0) throw new Error(`sluice ${args.join(' ')} failed:\n${stderr}`)
  return stdout
}

/** Imports a source file of a build. `T` is the caller's claim about its exports. */
export async function importFrom<T>({ root }: Build, path: string): Promise<T> {
  return (await import(pathToFileURL(join(root, path)).href)) as T
}

/** The source file of `sluice/streams` in a checkout, which is elsewhere up to 0.5.0. */
export function streamsEntryOf(root: string): string {
  const current = 'src/features/streams/sdk/index.ts'
  return existsSync(join(root, current)) ? current : 'src/app/streams/index.ts'
}
