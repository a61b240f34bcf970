#include "node/shards/directory_file.h"

#include <string>
#include <utility>

#include "base/bytes.h"
#include "base/hash.h"
#include "broker/shards/directory_change.h"
#include "broker/tenant_fields.h"
#include "node/identity/setup.h"

namespace cmq::node {

std::filesystem::path directory_file(const std::filesystem::path& data) {
    return data / "directory.db";
}

Status write_directory(store::Files& files, const std::filesystem::path& data,
                       std::string_view cluster_id, const broker::DirectoryCopy& copy) {
    return DirectoryWriter().write(files, data, cluster_id, copy);
}

Status DirectoryWriter::write(store::Files& files, const std::filesystem::path& data,
                              std::string_view cluster_id, const broker::DirectoryCopy& copy) {
    const auto before = std::exchange(written_, std::nullopt);
    const bool can_append = before && copy.head.format >= broker::ledger_format &&
                            size_ < rewrite_at_ && before->head.version < copy.head.version &&
                            before->head.format == copy.head.format &&
                            before->owners == copy.owners;  // A change cannot take an owner back.
    if (can_append && append(files, data, broker::change_between(*before, copy))) {
        written_ = copy;
        return {};
    }
    std::string content, bytes;
    Encoder out(content);
    out.u8(broker::byte_of(broker::shard_format)).text(cluster_id);
    FieldWriter{out}(copy);
    if (copy.head.format >= broker::outcome_format) FieldWriter{out}(copy.deleted_namespaces);
    checksum_ = crc32c(content);
    Encoder(bytes).u32(checksum_).raw(content);
    size_ = bytes.size();
    rewrite_at_ = 2 * size_;
    CMQ_TRY(write_whole(files, directory_file(data), bytes));
    CMQ_TRY(files.sync_directory(data));
    written_ = copy;
    return {};
}

Status DirectoryWriter::append(store::Files& files, const std::filesystem::path& data,
                               const broker::DirectoryChange& change) {
    const auto bytes = encode_fields(change);
    std::string head;
    const auto file = CMQ_TRY(files.open(directory_file(data), store::Open::existing));
    CMQ_TRY(file->write(size_, bytes));
    CMQ_TRY(file->sync());
    size_ += bytes.size();
    checksum_ += crc32c(bytes);
    Encoder(head).u32(checksum_);
    CMQ_TRY(file->write(0, head));
    return file->sync();
}

Result<cluster::SharedDirectory> read_directory(store::Files& files,
                                                const std::filesystem::path& data,
                                                std::string_view cluster_id) {
    const auto path = directory_file(data);
    if (!CMQ_TRY(files.exists(path))) return cluster::SharedDirectory();
    const auto file = CMQ_TRY(files.open(path, store::Open::reading));
    const auto size = CMQ_TRY(file->size());
    const auto bytes = CMQ_TRY(file->read(0, size));
    const auto damaged = fail(Code::corrupt, path.string() + ": not what was written");
    Decoder in(bytes);
    const auto checksum = in.u32();
    auto checksum_of_part = [&, left = in.left()]() mutable {
        const auto from = std::exchange(left, in.left());
        return crc32c(std::string_view(bytes).substr(bytes.size() - from, from - left));
    };
    if (in.u8() != broker::byte_of(broker::shard_format)) return damaged;
    const bool is_own = in.text() == cluster_id;
    broker::DirectoryCopy copy;
    FieldReader{in}(copy);
    if (copy.head.format >= broker::outcome_format) FieldReader{in}(copy.deleted_namespaces);
    if (!in.ok()) return damaged;
    for (auto sum = checksum_of_part(); sum != checksum; sum += checksum_of_part()) {
        broker::DirectoryChange change;
        FieldReader{in}(change);
        if (!in.ok() || !broker::apply_change(copy, change)) return damaged;
    }
    if (!is_own) return cluster::SharedDirectory();
    return std::make_shared<const broker::DirectoryCopy>(std::move(copy));
}

Result<std::optional<std::string>> cluster_of_directory(store::Files& files,
                                                        const std::filesystem::path& data) {
    constexpr std::size_t head_bytes = 64;
    if (!CMQ_TRY(files.exists(directory_file(data)))) return std::nullopt;
    const auto file = CMQ_TRY(files.open(directory_file(data), store::Open::reading));
    const auto head = CMQ_TRY(file->read(0, head_bytes));
    Decoder in(head);
    (void)in.u32();
    (void)in.u8();
    std::string name(in.text());
    CMQ_TRY(read_directory(files, data, name));  // for its checksum
    return name;
}

}  // namespace cmq::node
