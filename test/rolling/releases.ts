/** The versions that users may run, and their sources. Each one that is released gets a row here. */
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { chmod, mkdir, mkdtemp, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { present } from '../../src/base/assert.ts'
import { metadataVersionMax } from '../../src/core/metadata/features.ts'

const run = promisify(execFile)
const checkout = fileURLToPath(new URL('../../', import.meta.url))

/** The kinds of work that a program does. */
export type Job = 'write' | 'read' | 'commit' | 'stream'

export interface Release {
  /** The commit, or `this` for the checkout. */
  readonly name: string
  /** The work that its programs can do, and that its nodes can serve. */
  readonly jobs: readonly Job[]
  /** The highest `metadata.version` that it knows. */
  readonly level: number
  /** Settings of a cluster that begins with it, each as `key=value`. */
  readonly set: readonly string[]
}

/** A release whose sources are in `root`. */
export interface Build extends Release {
  readonly root: string
}

const allJobs: readonly Job[] = ['write', 'read', 'commit', 'stream']
const small = [
  'offsets.topic.num.partitions=3',
  'transaction.state.log.num.partitions=3',
  // Each version starts from snapshots that the other one wrote.
  'metadata.log.max.record.bytes.between.snapshots=2000',
]

/** Oldest first. */
export const releases: readonly Release[] = [
  { name: 'cb9b4ae', jobs: ['write', 'read'], level: 1, set: [] },
  { name: 'cfa61ff7', jobs: allJobs, level: 3, set: small },
  { name: 'a7cfe02f', jobs: allJobs, level: 4, set: small },
]

export const lastRelease = present(releases.at(-1), 'a release')

export const thisBuild: Build = {
  name: 'this',
  jobs: allJobs,
  level: metadataVersionMax,
  set: small,
  root: checkout,
}

/** Whether git has the commit: a shallow clone has not. */
export async function isInHistory({ name }: Release): Promise<boolean> {
  return run('git', ['cat-file', '-e', `${name}^{commit}`], { cwd: checkout }).then(
    () => true,
    () => false,
  )
}

/** Takes the sources out of git, once. They lie inside the checkout, so Node finds its packages. */
export async function buildOf(release: Release): Promise<Build> {
  const folder = join(checkout, '.cache/releases')
  const root = join(folder, release.name)
  if (existsSync(root)) return { ...release, root }
  await mkdir(folder, { recursive: true })
  const fresh = await mkdtemp(join(folder, 'unpacking-'))
  try {
    const archive = join(fresh, 'sources.tar')
    const parts = [
      'package.json',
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
    await chmod(fresh, 0o755) // for the user of a container
    await rename(fresh, root)
  } catch (cause) {
    await rm(fresh, { recursive: true, force: true })
    // Another process may have been quicker.
    if (!existsSync(root)) throw cause
  }
  // Node writes its compile cache at exit. Without this, each node of the first cluster would compile all sources.
  const warmCache = join(root, 'scripts/entry/compile.js')
  if (existsSync(warmCache)) await run(process.execPath, [warmCache])
  return { ...release, root }
}

/** Runs the command `sluice` of a build, and resolves with what it prints. Rejects when it fails. */
export async function commandOf({ root }: Build, args: readonly string[]): Promise<string> {
  const entry = join(root, 'scripts/entry/sluice.js')
  return (await run(process.execPath, [entry, ...args])).stdout
}
