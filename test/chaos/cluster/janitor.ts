/**
 * Cleans up after a chaos run, even if the run is killed. The janitor is a separate process that waits for the end of
 * its standard input, which the kernel closes when the run exits. The run registers each resource with it, as a line of
 * JSON, before creating the resource.
 */
import { execFileSync, spawn } from 'node:child_process'
import { rmSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { type Writable } from 'node:stream'
import { fileURLToPath } from 'node:url'
import { LocalCluster } from '../../../src/app/local-cluster/local-cluster.ts'

/** A resource to clean up. */
export type Resource =
  /** All Docker containers, networks and volumes with this label. */
  | { readonly type: 'label'; readonly label: string }
  /** The processes of the local cluster in this directory. */
  | { readonly type: 'cluster'; readonly path: string }
  | { readonly type: 'mount'; readonly path: string }
  | { readonly type: 'folder'; readonly path: string }
  /** A program that the janitor starts, so that it outlives the run, and later stops. */
  | { readonly type: 'program'; readonly path: string }

/** A handle to a janitor process. */
export interface Janitor {
  /** Registers a resource. Resolves once it is written to the janitor's pipe. */
  readonly watch: (resource: Resource) => Promise<void>
  /** Removes all registered resources and waits for the janitor to exit. */
  readonly close: () => Promise<void>
  /** The janitor's standard input. Cleanup starts when every process that holds this pipe has closed it. */
  readonly input: Writable
}

/** Starts a janitor. It inherits the pipe of `outer`, which therefore cleans up only after this janitor has exited. */
export function startJanitor(outer?: Janitor): Janitor {
  const child = spawn(process.execPath, [fileURLToPath(import.meta.url)], {
    detached: true,
    stdio: ['pipe', 'ignore', 'inherit', ...(outer === undefined ? [] : [outer.input])],
  })
  const input = child.stdin
  if (input === null) throw new Error('the janitor has no standard input')
  const exited = new Promise<void>((resolve) =>
    child.once('close', () => {
      resolve()
    }),
  )
  child.unref()
  return {
    watch: async (resource) =>
      new Promise((resolve, reject) => {
        input.write(`${JSON.stringify(resource)}\n`, (cause) => {
          if (cause instanceof Error) reject(cause)
          else resolve()
        })
      }),
    close: async () => {
      child.ref()
      input.end()
      await exited
    },
    input,
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => undefined)
  const removals: (() => Promise<void>)[] = []
  // The input is trusted, because only `watch` writes it.
  for await (const line of createInterface(process.stdin))
    removals.push(removalOf(JSON.parse(line) as Resource))
  for (const remove of removals.reverse()) await remove().catch(() => undefined)
}

function removalOf(resource: Resource): () => Promise<void> {
  if (resource.type !== 'program') return async () => remove(resource)
  const child = spawn(resource.path, { stdio: 'ignore' })
  const exited = new Promise<void>((resolve) => {
    for (const event of ['error', 'exit']) child.once(event, resolve)
  })
  return async () => {
    child.kill('SIGTERM')
    await exited
  }
}

async function remove(resource: Exclude<Resource, { readonly type: 'program' }>): Promise<void> {
  switch (resource.type) {
    case 'label':
      for (const [list, removal] of [
        [
          ['ps', '--all'],
          ['rm', '--force', '--volumes'],
        ],
        [
          ['network', 'ls'],
          ['network', 'rm'],
        ],
        [
          ['volume', 'ls'],
          ['volume', 'rm', '--force'],
        ],
      ] as const) {
        const ids = docker([...list, '--quiet', '--filter', `label=${resource.label}`]).split('\n')
        const found = ids.filter((id) => id !== '')
        if (found.length > 0) docker([...removal, ...found])
      }
      return
    case 'cluster':
      await new LocalCluster(resource.path).wipe()
      return
    case 'mount':
      execFileSync('umount', ['--lazy', resource.path], { stdio: 'ignore' })
      return
    case 'folder':
      rmSync(resource.path, { recursive: true, force: true })
  }
}

function docker(args: readonly string[]): string {
  return execFileSync('docker', args, { stdio: ['ignore', 'pipe', 'ignore'] }).toString()
}
