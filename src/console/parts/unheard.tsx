/** Tells that the survey lacks the groups of some brokers, on the pages that list groups. */
import type { ComponentChildren, VNode } from 'preact'
import { useAnswer } from '../use-answer.ts'
import { Note } from './basics.tsx'

function useUnheardBrokers(): readonly number[] {
  return useAnswer('GET /node').value?.unheardBrokers ?? []
}

/** Names the brokers; nothing while all groups are known. */
export function Unheard(): VNode | null {
  const ids = useUnheardBrokers()
  if (ids.length === 0) return null
  return (
    <Note tone="warn">
      {ids.length === 1 ? `Broker ${ids.join()} is` : `Brokers ${ids.join(' and ')} are`} not
      responding, so groups may be missing or stale.
    </Note>
  )
}

/** The text of an empty list, unless a broker that gives no answer may have what belongs in it. */
export function NoneYet({ children }: { readonly children: ComponentChildren }): VNode {
  return (
    <>{useUnheardBrokers().length === 0 ? children : 'None found on the responding brokers.'}</>
  )
}
