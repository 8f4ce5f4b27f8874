/* Loads and saves the node's record of recoveries (base/fence.h). A thread of its own writes the file, since
 * all nodes of a cluster do that at the same moment. A node that exits waits for the thread. */
#include "net/internal.h"

#include "disk/fence_file.h"
#include "node/fencing.h"

void fence_load(struct shell *shell, const struct disk *disk) {
  struct fence_saver *saver = &shell->fence;
  struct fence_record *record = node_fence_record(shell->node);
  saver->files = disk_files(disk);
  if (fence_file_read(saver->files, record, &saver->fault) != 0)
    log_printf(&shell->log, NODE_LOG_WARN, "%s. This node has forgotten what it knew about recoveries",
               saver->fault.text);
  saver->record = *record;
}

static void write_file(void *argument) {
  struct fence_saver *saver = &((struct shell *)argument)->fence;
  saver->error = fence_file_write(saver->files, &saver->record, &saver->fault);
}

static void on_written(void *argument) {
  struct shell *shell = argument;
  if (shell->fence.error != 0)
    log_printf(&shell->log, NODE_LOG_WARN, "%s. After a restart, this node will not know of the recovery",
               shell->fence.fault.text);
  shell->fence.is_saving = false;
  fence_save(shell);
}

void fence_save(struct shell *shell) {
  struct fence_saver *saver = &shell->fence;
  const struct fence_record *record = node_fence_record(shell->node);
  if (saver->is_saving || shell->folder_gone) return;
  if (!cluster_id_equal(saver->record.cluster, record->cluster)) { /* an empty record needs no file */
    saver->record = (struct fence_record){0};
    memcpy(saver->record.cluster, record->cluster, CLUSTER_ID_BYTES);
  }
  if (memcmp(&saver->record, record, sizeof *record) == 0) return;
  saver->record = *record;
  saver->is_saving = true;
  if (job_start(&shell->loop, write_file, on_written, shell) == 0) return;
  write_file(shell);
  on_written(shell);
}

static void check_file(void *argument) {
  struct fence_saver *saver = &((struct shell *)argument)->fence;
  saver->error = fence_file_repair(saver->files, &saver->record, &saver->is_rewritten, &saver->fault);
}

static void on_checked(void *argument) {
  struct shell *shell = argument;
  if (shell->fence.is_rewritten) {
    shell->fence.repairs++;
    shell->fence.repaired_ms = shell_now_ms();
    log_printf(&shell->log, NODE_LOG_WARN,
               "scrub: repaired the fence file, which was damaged: it was written again from memory");
  }
  on_written(shell);
}

void fence_scrub(struct shell *shell) {
  struct fence_saver *saver = &shell->fence;
  if (saver->is_saving || shell->folder_gone) return;
  saver->is_saving = job_start(&shell->loop, check_file, on_checked, shell) == 0;
}
