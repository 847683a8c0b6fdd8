/**
 * Maps the IDs of jobs to the rows of their flows, and marks the records that carry such jobs. Clients and brokers must
 * agree on it. A job that was added in a flow has the ID `fPARTITION.GROUP.INDEX`. A plain job keeps its ID when it adds
 * children, and becomes job 0 of the group `QUEUE/ID`.
 */
import { lenientTextOf, utf8 } from '../../../../base/bytes.ts'
import { type RecordHeader } from '../../../../protocol/core/record/batch-writer.ts'
import { isFlowJobId } from '../../../../protocol/core/record/job-id-header.ts'
import { partitionOfName } from '../schedule/scheduled-partition.ts'

/** What a record says about its place in the life of its job. */
export interface Ticket {
  /** Counts the job's records, from 1. */
  readonly run: number
  /** How often the job has waited for children. */
  readonly step: number
}

const ticketName = 'sluice-flow'

/** It starts with the time, so that recent rows are adjacent in the index. Random keys would have it rewrite all its files. */
export function newGroupId(wallMs: number, uuid: string): string {
  const seconds = Math.floor(Math.max(0, wallMs) / 1000).toString(36)
  return seconds.padStart(7, '0').slice(-7) + uuid.slice(0, 15)
}

export function isGroupId(group: string): boolean {
  return /^[\w-]{22}$/.test(group)
}

export function refAt(group: string, index: number): string {
  return `${group}.${index}`
}

export function groupOf(ref: string): string {
  return ref.slice(0, ref.lastIndexOf('.'))
}

export function indexOf(ref: string): number {
  return Number(ref.slice(ref.lastIndexOf('.') + 1))
}

export function refOf(queue: string, jobId: string): string {
  return isFlowJobId(jobId) ? jobId.slice(jobId.indexOf('.') + 1) : `${queue}/${jobId}.0`
}

/** Whether the job was a plain one before it added children. */
export function isAdopted(ref: string): boolean {
  return ref.includes('/')
}

export function jobIdAt(partition: number, ref: string): string {
  return isAdopted(ref) ? ref.slice(ref.indexOf('/') + 1, -2) : `f${partition}.${ref}`
}

/** The partition of `__scheduled` that has a job's flow, if there is one. That of a delayed job also has its receipt. */
export function flowPartitionOf(queue: string, jobId: string, partitionCount: number): number {
  const digits = /^(?:f(\d{1,4})\.|(\d{1,4})-\d{1,15}$)/.exec(jobId)
  return digits === null
    ? partitionOfName(queue, jobId, partitionCount)
    : Number(digits[1] ?? digits[2])
}

export function ticketHeader({ run, step }: Ticket): RecordHeader {
  return { name: ticketName, value: utf8(`${run} ${step}`) }
}

/** Returns undefined for the record of a plain job. */
export function ticketIn(headers: readonly RecordHeader[]): Ticket | undefined {
  const value = headers.find(({ name }) => name === ticketName)?.value
  const numbers = value && /^([1-9]\d{0,14}) (\d{1,3})$/.exec(lenientTextOf(value))
  return numbers ? { run: Number(numbers[1]), step: Number(numbers[2]) } : undefined
}

export function isTicketHeader(name: string): boolean {
  return name === ticketName
}
