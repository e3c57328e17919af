"""Writes the snapshot of a compaction."""

from collections.abc import Callable

from pyiceberg.manifest import ManifestContent, ManifestFile, ManifestWriterV2
from zamboni.committer import _ReplaceFiles


class DeleteManifestWriter(ManifestWriterV2):
    """Writes a manifest of delete files, which PyIceberg has no class for."""

    def content(self) -> ManifestContent:
        return ManifestContent.DELETES

    @property
    def _meta(self) -> dict[str, str]:
        return super()._meta | {"content": "deletes"}


class Replace(_ReplaceFiles):  # type: ignore[misc]
    """Zamboni's `replace`, which here also takes delete files out of the table.

    Otherwise their rows would still count as deleted. Zamboni's own removal lists delete files in a
    manifest of data files, which the specification forbids.
    """

    def _build_delete_files_partition_predicate(self) -> None:
        """Builds none: all manifests of data files are searched, whatever their bounds say."""

    def _build_manifest_evaluator(self, spec_id: int) -> Callable[[ManifestFile], bool]:
        return lambda manifest: manifest.content == ManifestContent.DATA

    def _validate_required_deletes(self, deleted_entries: object) -> None:
        """Accepts delete files too. The caller has found each file in the parent snapshot."""

    def _existing_manifests(self) -> list[ManifestFile]:
        kept = []
        for manifest in super()._existing_manifests():
            if not (entries := self.fetch_manifest_entry(manifest)):
                continue
            if any(entry.data_file in self._deleted_data_files for entry in entries):
                manifest = self._without_removed(manifest)
            kept.append(manifest)
        return kept

    def _without_removed(self, deletes: ManifestFile) -> ManifestFile:
        assert deletes.content == ManifestContent.DELETES
        spec, file = self.spec(deletes.partition_spec_id), self.new_manifest_output()
        out = DeleteManifestWriter(spec, self.schema(), file, self.snapshot_id, self._compression)
        with out:
            for entry in self.fetch_manifest_entry(deletes):
                (out.delete if entry.data_file in self._deleted_data_files else out.existing)(entry)
        return out.to_manifest_file()
