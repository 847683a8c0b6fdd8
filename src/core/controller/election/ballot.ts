/** The facts from which each of the ways to elect a leader decides. */
import { type NodeId } from '../../../base/id.ts'
import { type UncleanReplica } from '../../metadata/image/image.ts'

/** The state of one partition that is to get a leader. */
export interface Ballot {
  readonly replicas: readonly NodeId[]
  /** The present leader; absent when it may not stay or there is none. */
  readonly leader?: NodeId | undefined
  /** The members of the ISR and of the ELR that stay after the change under way. */
  readonly isr: readonly NodeId[]
  readonly elr: readonly NodeId[]
  readonly lastKnownElr: readonly NodeId[]
  readonly wantsPreferred: boolean
  readonly allowsUnclean: () => boolean
  readonly isEligible: (replica: NodeId) => boolean
  /** The broker's report on this log when it registered as unclean; undefined when it did not. */
  readonly uncleanLogOf: (replica: NodeId) => UncleanReplica | undefined
}
