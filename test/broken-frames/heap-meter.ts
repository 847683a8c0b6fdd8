/**
 * Measures the live JavaScript objects of a node from a heap snapshot. It requests the snapshot with a signal, because
 * a node denies `/debug/heap` once a request may have given it a secret.
 */
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { present } from '../../src/base/assert.ts'
import { until } from '../chaos/until.ts'
import { type TemporaryCluster } from '../processes/temporary-cluster.ts'

interface HeapSnapshot {
  readonly snapshot: { readonly meta: { node_fields: string[]; node_types: [string[]] } }
  readonly nodes: readonly number[]
}

const headers = { connection: 'close' }

export class HeapMeter {
  readonly #directory = mkdtempSync(join(tmpdir(), 'sluice-heap-'))
  /** The environment that the node must be started with. */
  readonly env = {
    NODE_OPTIONS: `--heapsnapshot-signal=SIGUSR2 --diagnostic-dir=${this.#directory}`,
  }

  /** Returns the size of the live objects of the cluster's first node. */
  async liveMib({ status }: TemporaryCluster): Promise<number> {
    const { pid, http } = present(status.nodes[0], 'a node')
    // A node loads its HTTP routes lazily, which would look like a leak if it happened between two snapshots.
    await (await fetch(`http://${http}/api/v1/topics`, { headers })).text()
    process.kill(present(pid ?? undefined, 'a process ID'), 'SIGUSR2')
    const name = await until('the node starts a heap snapshot', 120_000, async () =>
      Promise.resolve(readdirSync(this.#directory)[0]),
    )
    // Writing the snapshot blocks the node, so the file is complete when it responds again.
    await (await fetch(`http://${http}/livez`, { headers })).text()
    const path = join(this.#directory, name)
    const { snapshot, nodes } = JSON.parse(readFileSync(path, 'utf8')) as HeapSnapshot
    rmSync(path)
    const { node_fields: fields, node_types: types } = snapshot.meta
    const [typeField, sizeField] = [fields.indexOf('type'), fields.indexOf('self_size')]
    const native = types[0].indexOf('native')
    let bytes = 0
    for (let at = 0; at < nodes.length; at += fields.length)
      if (nodes[at + typeField] !== native) bytes += nodes[at + sizeField] ?? 0
    return bytes / 1024 / 1024
  }

  [Symbol.dispose](): void {
    rmSync(this.#directory, { recursive: true, force: true })
  }
}
