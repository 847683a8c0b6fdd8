/** Notes for pages that list groups, shown when the status poll lacks the groups of unresponsive brokers. */
import type { ComponentChildren, VNode } from 'preact'
import { node } from '../api.ts'
import { Note } from './basics.tsx'

function unresponsiveBrokers(): readonly number[] {
  return node.value?.unresponsiveBrokers ?? []
}

/** Names the brokers whose groups are missing. Renders nothing if there are none. */
export function UnresponsiveBrokers(): VNode | null {
  const ids = unresponsiveBrokers()
  if (ids.length === 0) return null
  return (
    <Note tone="warn">
      The groups of broker {ids.join(' and ')} are unavailable, so some may be missing or stale.
    </Note>
  )
}

/** The text of an empty list. It is replaced if an unresponsive broker may have items for the list. */
export function EmptyText({ children }: { readonly children: ComponentChildren }): VNode {
  return (
    <>{unresponsiveBrokers().length === 0 ? children : 'None found on the responding brokers.'}</>
  )
}

/** False while a coordinator is unavailable, so that its groups may be missing from every list. */
export function areGroupsComplete(): boolean {
  return unresponsiveBrokers().length === 0
}
