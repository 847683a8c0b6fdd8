/** The timeout of a unary call: gRPC's own deadline, or a timer that waits while a slow link is transferring bytes. */
import type { CallOptions, Metadata } from '@grpc/grpc-js'
import { type LinkState } from '../../../client/core/link-state.ts'
import { unaryTimeoutMsMax } from '../limits.ts'
import { handlingTimeoutKey } from '../metadata-keys.ts'

export interface UnaryTimeout {
  readonly metadata: Metadata
  readonly options: CallOptions
  readonly cancel?: () => void
}

export function deadlineAfter(timeoutMs: number): CallOptions {
  return { deadline: Date.now() + Math.min(timeoutMs, unaryTimeoutMsMax) }
}

/** Sets no gRPC deadline, which the server would also apply to sending its response. It runs in real time like one. */
export function timeoutExcludingTransfer(
  base: Metadata,
  timeoutMs: number,
  link: LinkState,
  onTimeout: () => void,
): UnaryTimeout {
  const limitMs = Math.min(Math.ceil(timeoutMs), unaryTimeoutMsMax)
  const metadata = base.clone()
  metadata.set(handlingTimeoutKey, String(limitMs))
  const check = (): void => {
    if (link.sinceSlowMs < limitMs) timer = setTimeout(check, limitMs - link.sinceSlowMs)
    else onTimeout()
  }
  let timer = setTimeout(check, limitMs)
  const cancel = (): void => {
    clearTimeout(timer)
  }
  return { metadata, options: {}, cancel }
}
