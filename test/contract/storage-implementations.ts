/** The implementations that the storage contracts run on: the host's and the simulator's. */
import { mkdtemp, rm } from 'node:fs/promises'
import os from 'node:os'
import path from 'node:path'
import { levelStores } from '../../src/host/leveldb/level-stores.ts'
import { openSimHost } from '../../src/host/system/sim-host.ts'
import { systemFileStore } from '../../src/host/system/files/system-file-store.ts'
import { type FileStore } from '../../src/ports/file-store.ts'
import { type KeyValueStores } from '../../src/ports/key-value-store.ts'
import { SimMachine } from '../../src/testkit/sim/runtime/sim-machine.ts'
import { SimScheduler } from '../../src/testkit/sim/runtime/sim-scheduler.ts'

/** Both storage ports, and an existing empty directory for the test. */
export interface StorageFixture {
  readonly files: FileStore
  readonly stores: KeyValueStores
  readonly root: string
}

/** Runs one test on one implementation, and cleans up after it. */
export interface StorageImplementation {
  readonly name: string
  readonly use: (work: (fixture: StorageFixture) => Promise<void>) => Promise<void>
}

function hostWith(name: string, files: () => FileStore): StorageImplementation {
  return {
    name,
    use: async (work: (fixture: StorageFixture) => Promise<void>): Promise<void> => {
      const root = await mkdtemp(path.join(os.tmpdir(), 'sluice-contract-'))
      try {
        await work({ files: files(), stores: levelStores(), root })
      } finally {
        await rm(root, { recursive: true, force: true })
      }
    },
  }
}

/** Real files and LevelDB, and the simulated disk. */
export const storageImplementations: readonly StorageImplementation[] = [
  hostWith('the host', () => systemFileStore()),
  hostWith('a host that is not Linux', () =>
    systemFileStore({ hasDurableOpen: false, usesPageCache: false }),
  ),
  {
    name: 'the simulator',
    use: async (work: (fixture: StorageFixture) => Promise<void>): Promise<void> => {
      const sim = new SimScheduler({ seed: 1, host: openSimHost() })
      const machine = new SimMachine(sim, 'one')
      machine.disk.cachedFraction = 1
      const { ports } = machine.start()
      await sim.run(async () => {
        await ports.files.makeDirectory('/root')
        await work({ files: ports.files, stores: ports.stores, root: '/root' })
      })
    },
  },
]

export function bytes(text: string): Uint8Array {
  return new TextEncoder().encode(text)
}

/** Decodes UTF-8, or returns '(absent)' for undefined. */
export function text(value: Uint8Array | undefined): string {
  return value === undefined ? '(absent)' : new TextDecoder().decode(value)
}
