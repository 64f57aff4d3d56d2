title: Archive files in S3
summary: Copies each new or changed file of a folder to a bucket, and keeps its earlier versions there.
start: {icon: folder, text: For each new file}
tasks: [s3.upload]
notes:
  - The files stay in the folder, which may have at most 10,000. Subfolders, hidden files and temporary files are not copied.
  - With several robots, give the workflow a tag that only the robot with the folder has.
questions:
  - {key: folder, label: Folder, help: Its full path on the robot., example: /srv/scans}
  - {key: storage, label: S3 storage, connection: s3, default: storage}
  - {key: bucket, label: Bucket, example: archive}
---
document:
  dsl: 1.0.3
  namespace: <<namespace>>
  name: <<name>>
  version: 1.0.0
  title: Archive a file
  metadata:
    fleet:
      start:
        folder:
          path: <<folder>>
do:
  - upload:
      input:
        from: ${ .[0].data }
      call: s3.upload
      with:
        connection: <<storage>>
        bucket: <<bucket>>
        from: ${ .path }
        # The time of the change keeps the versions of a file apart.
        to: ${ .modifiedAt | sub("T"; "/") | gsub(":"; "-") }-${ .name }
---
tests:
  - name: a new file is uploaded
    input:
      - data: {path: /srv/scans/test.pdf, name: test.pdf, modifiedAt: '2026-01-01T08:00:00.000Z'}
    replies:
      upload: {output: {path: 2026-01-01/08-00-00.000Z-test.pdf, size: 1024}}
    expect:
      runs: {upload: 1}
