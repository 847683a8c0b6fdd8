/** Runs the object store contract on a local directory and on the simulated store. */
import { mkdtemp, rm } from 'node:fs/promises'
import os from 'node:os'
import path from 'node:path'
import { pathToFileURL } from 'node:url'
import { describe } from 'vitest'
import { openObjectStore } from '../../src/features/tiered-storage/host/open-store.ts'
import { openSimHost } from '../../src/host/system/sim-host.ts'
import { SimMachine } from '../../src/testkit/sim/runtime/sim-machine.ts'
import { SimObjectStore } from '../../src/features/tiered-storage/sim/sim-object-store.ts'
import { SimScheduler } from '../../src/testkit/sim/runtime/sim-scheduler.ts'
import { objectStoreContract } from './object-store-contract.ts'

describe('the directory object store', () => {
  objectStoreContract(async (work) => {
    const root = await mkdtemp(path.join(os.tmpdir(), 'sluice contract ü-'))
    try {
      const url = pathToFileURL(path.join(root, 'new')).href
      await work(await openObjectStore({ url, endpoint: '', region: '' }))
    } finally {
      await rm(root, { recursive: true, force: true })
    }
  }, 20)
})

describe('the simulated object store', () => {
  objectStoreContract(async (work) => {
    const sim = new SimScheduler({ seed: 1, host: openSimHost() })
    const { process } = new SimMachine(sim, 'one').start()
    await sim.run(async () => work(new SimObjectStore(sim).portOf(process)))
  }, 20)
})
