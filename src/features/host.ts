/** The features that have ports, with the implementations of a real node. */
import { type HostPorts } from '../ports/ports.ts'
import { mirrors } from './mirrors/host.ts'
import { schemas } from './schemas/host.ts'
import { tables } from './tables/host.ts'
import { tieredStorage } from './tiered-storage/host.ts'

export const hostPorts: readonly HostPorts[] = [
  // In alphabetical order.
  mirrors,
  schemas,
  tables,
  tieredStorage,
]
