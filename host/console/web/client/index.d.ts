// The program serves the files of `typescript/src` in this folder.
export * from "../../../../typescript/src/index.js";
