/** The JSON API's endpoints for queues, jobs and schedules. `core/views` has their schemas. */
import {
  changeEndpoint,
  emptyObject,
  plainEndpoint,
  recordsEndpoint,
} from '../../protocol/http/core/endpoint.ts'
import { described, flag, list, object, text } from '../../protocol/http/core/json-schema.ts'
import { logicalTypes, snapshot } from '../../protocol/http/core/views.ts'
import {
  jobSelector,
  allGroups,
  jobRetry,
  jobsQuery,
  jobView,
  queueSelector,
  jobCountsView,
  queueCountsView,
  queueLimitsView,
  queueLimitChanges,
} from './core/views/job-views.ts'
import { deadLetterTopicRow, queueRow, queueView } from './core/views/queue-views.ts'
import {
  newSchedule,
  scheduleDetailView,
  scheduleEdit,
  scheduleQuery,
  scheduleSelector,
  scheduleView,
} from './core/views/schedule-views.ts'
const deadLetterSelector = {
  id: described('The ID of one dead-letter record or scheduled record.', text),
  reason: described('Selects the dead-letter records whose reason contains this string.', text),
  exactReason: described('Selects the dead-letter records with exactly this reason.', text),
  all: described('Selects all dead-letter records.', flag),
  group: described('Limits the selection to the records on which this group has failed.', text),
  snapshot,
}

export const queueEndpoints = {
  'GET /queues': plainEndpoint('Topics with scheduled records', emptyObject, list(queueRow)),
  'GET /dead-letters': plainEndpoint(
    'Dead-letter topics, with the number of records that are neither retried nor deleted',
    object(
      {},
      {
        topic: described('Only the dead-letter topics of the queue in this topic.', text),
        group: described(
          'The share group of that queue, whose records are counted. Default: the name of the topic.',
          text,
        ),
      },
    ),
    list(deadLetterTopicRow),
  ),
  'GET /topics/{topic}/queue': recordsEndpoint(
    'Scheduled records, and dead-letter records by reason; scans all dead-letter records',
    object({}, { reason: text, logicalTypes }),
    queueView,
  ),
  'POST /topics/{topic}/queue/retry': changeEndpoint(
    'Retries dead-letter records, or delivers a scheduled record now',
    object({}, { ...deadLetterSelector, allGroups }),
  ),
  'POST /topics/{topic}/queue/delete': changeEndpoint(
    'Deletes dead-letter records, or cancels a scheduled record',
    object({}, deadLetterSelector),
  ),

  'GET /topics/{topic}/jobs': recordsEndpoint(
    'The jobs of a queue that are in one state',
    jobsQuery,
    list(jobView),
  ),
  'GET /topics/{topic}/jobs/status': recordsEndpoint(
    'One job: its state, last error, progress and result',
    jobSelector,
    jobView,
  ),
  'GET /topics/{topic}/jobs/counts': plainEndpoint(
    'The number of jobs in each state',
    queueSelector,
    jobCountsView,
  ),
  'GET /jobs/counts': plainEndpoint(
    'The job counts of all queues',
    emptyObject,
    list(queueCountsView),
  ),
  'POST /topics/{topic}/jobs/retry': changeEndpoint(
    'Runs a scheduled, retrying or dead job now',
    jobRetry,
  ),
  'POST /topics/{topic}/jobs/cancel': changeEndpoint('Cancels a job', jobSelector),

  'GET /schedules': plainEndpoint(
    'All schedules (repeating jobs)',
    emptyObject,
    list(scheduleView),
  ),
  'GET /topics/{topic}/schedules': recordsEndpoint(
    'The schedules of a topic, with their keys and values',
    emptyObject,
    list(scheduleView),
  ),
  'GET /topics/{topic}/schedules/definition': recordsEndpoint(
    'One schedule with its whole key, value and headers',
    scheduleQuery,
    scheduleDetailView,
  ),
  'PUT /topics/{topic}/schedules': changeEndpoint(
    'Creates a schedule, or replaces its definition',
    newSchedule,
  ),
  'PATCH /topics/{topic}/schedules': changeEndpoint(
    'Changes the given parts of a schedule; null unsets one',
    scheduleEdit,
  ),
  'POST /topics/{topic}/schedules/pause': changeEndpoint('Pauses a schedule', scheduleSelector),
  'POST /topics/{topic}/schedules/resume': changeEndpoint('Resumes a schedule', scheduleSelector),
  'POST /topics/{topic}/schedules/run': changeEndpoint(
    'Produces one record of a schedule now',
    scheduleSelector,
  ),
  'POST /topics/{topic}/schedules/remove': changeEndpoint('Removes a schedule', scheduleSelector),

  'GET /groups/{group}/limits': plainEndpoint(
    'Whether a share group is paused, and its limits',
    emptyObject,
    queueLimitsView,
  ),
  'PATCH /groups/{group}/limits': changeEndpoint(
    'Changes the given limits of a share group',
    queueLimitChanges,
  ),
  'POST /groups/{group}/pause': changeEndpoint(
    'Stops delivering jobs to a share group',
    emptyObject,
  ),
  'POST /groups/{group}/resume': changeEndpoint(
    'Delivers jobs to a share group again',
    emptyObject,
  ),
}
