import { hostedCodes } from '../../features/hosted/problems.js'
import type { CodeEntries } from '../problem.js'
import { addressCodes } from './config/addresses.js'
import { balancerCodes } from './config/balancers.js'
import { endpointCodes } from './config/endpoint.js'
import { fileCodes } from './config/file.js'
import { memberCodes } from './config/members.js'
import { nameCodes } from './config/names.js'
import { restCodes } from './config/rest.js'

/** Q1: problems in a cluster file, found without contacting a machine. */
export const configCodes = {
  ...fileCodes,
  ...addressCodes,
  ...endpointCodes,
  ...nameCodes,
  ...memberCodes,
  ...balancerCodes,
  ...restCodes,
  ...hostedCodes,
} satisfies CodeEntries
