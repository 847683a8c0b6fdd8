/** The interface of a chaos fault: a function that injects the fault and returns a handle to heal it. */
import { type Stage } from '../stage/stage.ts'

/** A fault that has been injected. */
export interface Struck {
  /** Whether the target nodes cannot keep their roles, so that other nodes must take over. */
  readonly isSilencing: boolean
  /** Removes the fault. Resolves with evidence that it had an effect, or rejects with `IneffectiveFaultError`. */
  readonly heal: () => Promise<string>
}

/** Injects a fault into the target nodes, and resolves once it is in effect. */
export type Fault = (
  stage: Stage,
  aim: { readonly ids: readonly number[]; readonly choice: number },
) => Promise<Struck>

/** Thrown when a fault had no effect, in which case the run proves nothing. */
class NoFaultError extends Error {
  override readonly name = 'NoFaultError'
}

export function mustBe(isShown: boolean, what: string): void {
  if (!isShown) throw new NoFaultError(`the fault had no effect; expected: ${what}`)
}
