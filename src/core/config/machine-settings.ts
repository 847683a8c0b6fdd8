/** Settings by which one machine runs several brokers, each in a process of its own. `app/server/further-brokers.ts` starts them. */
import { int } from './define.ts'

export const machineSettings = {
  'broker.processes': int(
    'static',
    1,
    'Brokers that this node runs, each in a process of its own; the further ones have the ids node.id + 1000, + 2000, ….',
    { min: 1, max: 64 },
  ),
  'broker.processes.port.step': int(
    'static',
    100,
    'Distance between the ports of one of these brokers and those of the next; 0: the further ones take free ports.',
    { min: 0, max: 10_000 },
  ),
  'broker.machine': int(
    'static',
    -1,
    'For a node that was started by hand beside another: id of the first broker of their machine; -1: this one is.',
    { min: 0, max: 0x7fffffff, also: -1 },
  ),
} as const
