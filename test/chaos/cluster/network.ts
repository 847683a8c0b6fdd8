/**
 * The interface for network faults between nodes. `KernelNetwork` implements it for containers, and `Proxies` for both
 * containers and processes.
 */

/** A fault that applies to all traffic on a link. */
export type Impairment =
  /** All packets are dropped. */
  | { readonly type: 'drop' }
  /** This fraction of the packets is dropped. */
  | { readonly type: 'loss'; readonly share: number }
  /** Connections are reset. */
  | { readonly type: 'reset' }
  /** Data is delayed by a random time of up to twice `ms`. */
  | { readonly type: 'delay'; readonly ms: number }
  /** Bandwidth is limited. */
  | { readonly type: 'slow'; readonly bytesPerS: number }

/** One direction between two nodes. */
export interface Link {
  readonly from: number
  readonly to: number
}

export interface Network {
  /** Applies an impairment. Resolves with a function that removes it and returns the number of affected packets. */
  readonly impair: (
    links: readonly Link[],
    impairment: Impairment,
  ) => Promise<() => Promise<number>>
}
