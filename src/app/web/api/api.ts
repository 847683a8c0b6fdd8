/** The JSON API below `/api/v1`, as a family of routes. */
import { type RouteFamily } from '../../../edge/http/routes.ts'
import { type Reach } from '../reach.ts'

export const api: RouteFamily<Reach> = {
  audience: 'near',
  contentType: 'application/json',
  errorBody: ({ status, code, message }) => ({
    error: { code, message, isRetriable: [429, 503, 504].includes(status) },
  }),
  routes: [
    {
      method: 'GET',
      path: '/api/v1/topics',
      answer: async (_request, reach) => ({
        json: { topics: await reach.client().admin.listTopics() },
      }),
    },
  ],
}
