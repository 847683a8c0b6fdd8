/** Adds backups to a test cluster, and object stores on the real disk. */
import { present } from '../../base/assert.ts'
import { sleep } from '../../runtime/sleep.ts'
import { type Client } from '../../app/sdk/client.ts'
import { type ClusterInternals, type TestkitFeature } from '../../testkit/testkit-feature.ts'
import { SimObjectStore } from './sim/sim-object-store.ts'
import { DiskStores } from './testkit/disk-stores.ts'
import type { BackupSource, TestBackup } from './testkit/test-backup.ts'

export type { TestBackup } from './testkit/test-backup.ts'

declare module '../../testkit/test-cluster.ts' {
  interface TestCluster {
    /**
     * Waits for a complete restore point that has everything written so far. The cluster needs the
     * settings `remote.log.storage.url` and `backup.topics`. The default timeout is that of `waitUntil`.
     */
    backup(options?: { readonly timeoutMs?: number }): Promise<TestBackup>

    /**
     * Restores the result of another cluster's `backup`, like `sluice backup restore --whole-cluster --no-users`.
     * Resolves with a sentence for each thing that was not restored.
     */
    restore(backup: TestBackup): Promise<readonly string[]>
  }
}

const backupPollMs = 100

/** @internal */
export const tieredStorage: TestkitFeature = {
  settings: (clock) => ({ 'backup.interval.ms': clock === 'real' ? '200' : '5000' }),
  open: ({ clock, shape }) => {
    const url = shape.settings['remote.log.storage.url'] ?? ''
    // Virtual time cannot wait for a real disk.
    const diskStores = clock === 'real' ? new DiskStores() : undefined
    const isOnDisk = diskStores !== undefined && url.startsWith('file:')
    return {
      portsOf: (node, process, ports) =>
        diskStores?.portsFor(ports, () => node.machine.process() === process) ?? {},
      methodsOf: (cluster) => {
        const backups = new Backups(cluster, isOnDisk)
        return { backup: backups.take.bind(backups), restore: backups.restore.bind(backups) }
      },
      // Tiered storage paces its uploads and deletions by the monotonic clock.
      preventsSkips: url !== '',
      close: async () => diskStores?.settled(),
    }
  },
}

class Backups {
  readonly #cluster: ClusterInternals
  readonly #isStoreOnDisk: boolean

  constructor(cluster: ClusterInternals, isStoreOnDisk: boolean) {
    this.#cluster = cluster
    this.#isStoreOnDisk = isStoreOnDisk
  }

  async take({ timeoutMs }: { readonly timeoutMs?: number } = {}): Promise<TestBackup> {
    const sinceMs = this.#cluster.nowMs()
    const { findBackup, requireBackups } = await import('./testkit/test-backup.ts')
    await using client = this.#cluster.client()
    const source = this.#sourceOf(client)
    await requireBackups(source)
    let backup: TestBackup | undefined
    const missing = async (): Promise<string | undefined> => {
      await sleep(this.#cluster.clock, backupPollMs)
      backup = await findBackup(source, sinceMs)
      return backup ? undefined : 'no complete restore point was taken: pass a logger to see why'
    }
    await this.#cluster.until(missing, timeoutMs)
    return present(backup, 'a restore point')
  }

  async restore(backup: TestBackup): Promise<readonly string[]> {
    const { restoreBackup } = await import('./testkit/test-backup.ts')
    await using client = this.#cluster.client()
    return await restoreBackup(this.#sourceOf(client), backup)
  }

  #sourceOf(client: Client): BackupSource {
    const { simulated } = this.#cluster
    const { settings } = present(simulated.nodes[0], 'a node')
    const objects = this.#isStoreOnDisk ? undefined : simulated.find(SimObjectStore).objects
    return { client, ports: client.connection().ports, settings, objects }
  }
}
