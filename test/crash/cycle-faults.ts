/** Draws the faults of a crash cycle other than its kill and power loss. */
import { constants } from 'node:os'
import { type Random } from '../../src/base/random.ts'

const dayMs = 86_400_000
const errors = {
  sync: ['EIO', 'ENOSPC', 'EDQUOT', 'ENOMEM', 'EROFS', 'EPERM', 'ESTALE'],
  open: ['EMFILE', 'ENFILE', 'ENOMEM'],
} as const

/** System calls that the shim fails. */
export interface CallFault {
  readonly on: keyof typeof errors
  /** The value of `SLUICE_POWER_FAIL`. */
  readonly setting: string
}

export interface CycleFaults {
  readonly fault?: CallFault
  readonly clockOffsetMs?: number
  /** Copies the directory before the worker starts (`cold`) or while it writes (`hot`). It returns two cycles later. */
  readonly copy?: 'cold' | 'hot'
}

export function drawCycleFaults(random: Random, hasShim: boolean): CycleFaults {
  const clock = random.chance(0.25)
    ? { clockOffsetMs: (random.chance(0.5) ? 1 : -1) * (1 + random.below(3650)) * dayMs }
    : {}
  if (random.chance(0.15)) return { ...clock, copy: random.chance(0.3) ? 'cold' : 'hot' }
  if (!hasShim || !random.chance(0.3)) return clock
  const on = random.chance(0.6) ? 'sync' : 'open'
  const error = constants.errno[errors[on][random.below(errors[on].length)] ?? 'EIO']
  const count = random.chance(0.6) ? 1 : 2 + random.below(12)
  return {
    ...clock,
    fault: { on, setting: `${on} ${1 + random.below(on === 'sync' ? 100 : 70)} ${count} ${error}` },
  }
}
