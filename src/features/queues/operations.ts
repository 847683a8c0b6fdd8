/** The operations of queues and schedules, by name. */
import {
  shareGroupHeartbeat,
  shareFetch,
  describeShareOffsets,
  alterShareOffsets,
  claimShareState,
  saveShareState,
  resetShareState,
  readShareBacklogs,
} from './core/api/share-groups.ts'
import { describeJobs, readJobs } from './core/api/jobs.ts'
import { countRecords } from './core/api/count-records.ts'
import { listScheduled, describeScheduled, changeScheduled } from './core/api/scheduled.ts'
import { changeFlows, describeFlows } from './core/api/flows.ts'
import { listSchedules, changeSchedule } from './core/api/schedules.ts'

export const queues = {
  'share-group-heartbeat': shareGroupHeartbeat,
  'share-fetch': shareFetch,
  'describe-share-offsets': describeShareOffsets,
  'alter-share-offsets': alterShareOffsets,
  'describe-jobs': describeJobs,
  'claim-share-state': claimShareState,
  'save-share-state': saveShareState,
  'reset-share-state': resetShareState,
  'read-jobs': readJobs,
  'count-records': countRecords,
  'read-share-backlogs': readShareBacklogs,
  'list-scheduled': listScheduled,
  'describe-scheduled': describeScheduled,
  'change-scheduled': changeScheduled,
  'list-schedules': listSchedules,
  'change-schedule': changeSchedule,
  'change-flows': changeFlows,
  'describe-flows': describeFlows,
}
