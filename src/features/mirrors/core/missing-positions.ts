/**
 * The problems of a mirror after which consumers would not resume where they stopped. A mirror's status reports
 * problems as strings, so the brokers that write these and the clients that recognize them share this module.
 */
import { summarizeNames } from '../../../base/counted.ts'

const shareGroupsPrefix = 'Share groups commit no offsets, so their positions are not copied: '

export const hiddenGroupsProblem =
  'Committed offsets may be missing: without the Describe permission on the cluster, the source hides the groups that the mirror may not describe.'

export function shareGroupsProblem(groups: readonly string[]): string {
  return `${shareGroupsPrefix}${summarizeNames(groups)}.`
}

export function isMissingPosition(problem: string): boolean {
  return problem === hiddenGroupsProblem || problem.startsWith(shareGroupsPrefix)
}
