// The names under which the build calls the SDK from the author's files.

export { withDoc as __quorateDoc, withFieldDoc as __quorateFieldDoc } from "./declared.ts";
export {
  assigned as __quorateAssigned,
  isLoading as __quorateIsLoading,
  keep as __quorateKeep,
  keepClass as __quorateKeepClass,
  keepValue as __quorateKeepValue,
  written as __quorateWritten,
} from "./variables.ts";
