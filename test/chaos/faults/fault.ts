/** The interface of a chaos fault: a function that injects the fault and returns a handle to heal it. */
import { type ChaosCluster } from '../cluster/chaos-cluster.ts'

/** A fault that has been injected. */
export interface ActiveFault {
  /** Whether the target nodes cannot keep their roles, so that other nodes must take over. */
  readonly forcesFailover: boolean
  /** Rejects if the fault has cost anything. Called during the step's second fault, and after the recovery. */
  readonly verify?: () => Promise<void>
  /** Removes the fault. Resolves with evidence that it had an effect, or rejects with `IneffectiveFaultError`. */
  readonly heal: () => Promise<string>
}

/** Injects a fault into the target nodes, and resolves once it is in effect. */
export type Fault = (
  cluster: ChaosCluster,
  target: { readonly ids: readonly number[]; readonly choice: number },
) => Promise<ActiveFault>

/** Thrown when a fault had no effect, in which case the run proves nothing. */
class IneffectiveFaultError extends Error {
  override readonly name = 'NoFaultError'
}

export function assertEffect(hasEffect: boolean, what: string): void {
  if (!hasEffect) throw new IneffectiveFaultError(`the fault had no effect; expected: ${what}`)
}
