import { z } from 'zod'

export const fastFailoverSettings = {
  fastFailover: z
    .boolean()
    .meta({
      description:
        'Whether the control planes probe the nodes, and take the pods of a lost node out of their Services within seconds. Absent = what the cluster has; for a new one, true with ssh if the timing allows it.',
    })
    .optional(),
}
